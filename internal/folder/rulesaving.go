package folder

import (
	"errors"
	"time"

	"resonate/internal/folder/ignore"
	"resonate/pkg/fs/safefs"
)

// While a program saves a rule file, the file may be missing, empty or cut short, and a file that is sent by mistake
// cannot be called back. So a version that ignores less, and may be unfinished, applies only once it has stayed the
// same for some time. Its new patterns apply at once.

const (
	ruleQuiet      = time.Second
	emptyRuleQuiet = 10 * time.Second // the shell empties the file before a slow command fills it
)

// ErrUnsettled means that a rule file ignores less than before, and may not be completely saved. It must not be sent to
// peers yet, and the caller has to refresh it again soon.
var ErrUnsettled = errors.New("it may not be completely saved")

// A ruleVersion is the result of reading a rule file.
type ruleVersion struct {
	file         *ignore.File // nil: there is none, or it is unusable
	info         safefs.Info  // zero: there is none
	absent       bool         // the directory has no rule file
	recorded     bool         // it is absent, but its last rules are known
	invalid      bool         // the file itself is no valid text
	maybePartial bool         // a program may not have finished saving it
}

// risks reports whether v may be unfinished, and ignores less than the known rules.
func (v ruleVersion) risks(known *ignore.File) bool {
	return v.maybePartial && known != nil && !v.file.Keeps(known)
}

// A ruleSave is a change of a rule file that may be unfinished.
type ruleSave struct {
	before *ignore.File // the rules before it began
	info   safefs.Info  // the file as it was last seen
	since  time.Time    // since when it has been like that
}

// unsettled returns the rules that apply while v is not trusted yet, or nil if it is. The caller holds the mutex.
func (s *ruleFiles) unsettled(dir string, v ruleVersion) *ignore.File {
	save, begun := s.saves[dir]
	delete(s.saves, dir)
	if !begun {
		save.before = s.files[dir]
	}
	if s.isUnreadable(dir) || !v.risks(save.before) {
		return nil
	}
	if v.info.Kind != safefs.File && dir != "" {
		if info, err := s.root.Lstat(dir); err != nil || info.Kind != safefs.Dir {
			return nil // it has gone with its directory
		}
	}
	if !begun || save.info != v.info {
		save.info, save.since = v.info, time.Now()
	}
	quiet := ruleQuiet
	if v.info.Kind == safefs.File && v.info.Size == 0 {
		quiet = emptyRuleQuiet
	}
	s.saves[dir] = save
	if time.Since(save.since) >= quiet {
		return nil
	}
	return save.before.Plus(v.file)
}
