package leakguard

import (
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file delays the new files that may be temporary copies of an ignored one. Programs such as sed write the new
// version under any name, beside the old one, and rename it as soon as they have closed it. So a new file in a
// directory with an ignored file waits until it has been closed for a moment. Its Wait is kept with those of
// unpacking.go.
//
// A save by rename of a synced file does not wait, because its final name is not new.

// closedFor is how long such a file has to be closed and unchanged. While a user waits for it, quiet is enough.
const closedFor = 500 * time.Millisecond

// A FileState is what a survey has seen of a file.
type FileState struct {
	At    time.Time // when it has looked
	CTime int64     // 0: the file is gone
	Open  bool      // for writing
}

// SurveyFile examines a file. Any goroutine may call it. Where the system hides open files, only the ctime counts.
func SurveyFile(f *folder.Folder, path string) (s FileState) {
	if file, err := f.Root.Open(path); err == nil {
		s.CTime = file.Opened().CTime
		s.Open, _ = f.Root.Writers(file)
		file.Close()
	}
	s.At = time.Now()
	return s
}

// A possibleCopy is the file of such a wait.
type possibleCopy struct {
	inode  uint64
	noted  time.Time // its ctime, according to scans and events
	last   FileState
	closed time.Time // it has been closed and unchanged since then, as far as is known
}

// saw takes the result of a survey. The time of a close is not known, so the first survey after it counts.
func (c *possibleCopy) saw(s FileState) {
	if s.Open || c.last.Open || s.CTime != c.last.CTime {
		c.closed = s.At
	}
	c.last = s
}

// MayBeCopy reports whether a new file with that ctime has to wait as a possible copy. A journal, swap file or backup
// of a synced file is none.
func (u *UnpackWaits) MayBeCopy(path string, ctime, now time.Time) bool {
	if now.Sub(ctime) > longest || !u.Host.IsBesideIgnored(path) {
		return false
	}
	dir, name := merkle.SplitPath(path)
	return !slices.ContainsFunc(appfiles.OwnersOf(name), func(owner string) bool { return u.Tree.Get(merkle.Join(dir, owner)).Live() })
}

// ForClose reports whether a wait is that of a possible copy. It may be nil.
func (w *Wait) ForClose() bool { return w != nil && w.file != nil }

// NoteGone ends the wait of a possible copy that has left its path. A script may use that name again and again, and
// each of its files needs a wait of its own.
func (u *UnpackWaits) NoteGone(path string, now time.Time) {
	if w := u.byTop[path]; w.ForClose() {
		w.ended = now
		delete(u.byTop, path)
	}
}
