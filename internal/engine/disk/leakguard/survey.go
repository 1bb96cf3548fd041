package leakguard

import (
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A Survey is what a walk over a new directory has found. The walk includes ignored directories, which raise no events.
type Survey struct {
	LastName  time.Time // when the last name appeared, according to the times of the directories
	WithRules []string  // the directories that have a rule file, parents first
}

// SurveyTree examines the directories at and below top. It ends at the first that has got a name after since. Any
// goroutine may call it. What cannot be listed is left to the scan, which reports it.
func SurveyTree(f *folder.Folder, top string, since time.Time) (s Survey) {
	for dirs := []string{top}; len(dirs) > 0 && !s.LastName.After(since); {
		dir := dirs[len(dirs)-1]
		dirs = dirs[:len(dirs)-1]
		info, err := f.Root.Lstat(dir)
		if err != nil || info.Kind != safefs.Dir || !f.Rules.Holds(info.Device) {
			continue
		}
		changed := info.CTime
		if mayBeMovedIn := dir == top && info.MTime < changed && changed > since.UnixNano(); mayBeMovedIn {
			changed = min(changed, newestEntry(f.Root, dir, changed))
		}
		if at := time.Unix(0, changed); at.After(s.LastName) && !at.After(time.Now()) { // a server's clock may be ahead
			s.LastName = at
		}
		entries, _ := f.Root.ReadDir(dir)
		hasRules := false
		for _, e := range entries {
			hasRules = hasRules || e.Name == ignore.Name || e.Name == ignore.GitName
			if e.Kind != 0 && e.Kind != safefs.Dir {
				continue
			}
			if path := merkle.Join(dir, e.Name); f.Root.KindAt(path, e) == safefs.Dir {
				dirs = append(dirs, path)
			}
		}
		if hasRules {
			s.WithRules = append(s.WithRules, dir)
		}
	}
	return s
}

// newestEntry returns the greatest ctime in a directory, after which no name has appeared there, or else unknown.
func newestEntry(root *safefs.Root, dir string, unknown int64) (ctime int64) {
	entries, err := root.StatDir(dir)
	if err != nil || len(entries) == 0 {
		return unknown
	}
	for _, e := range entries {
		ctime = max(ctime, e.Info.CTime)
	}
	return ctime
}
