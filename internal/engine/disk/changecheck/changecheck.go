// Package changecheck decides whether a file must be read. Compare gives the verdict, from the file's record, its stat
// and the evidence. A Tracker keeps what the watcher's events prove.
//
// Equal inode, size and mtime do not mean equal content. All three survive an archive with fixed dates unpacked over an
// older one, a copy with its times, and a program that restores the mtime. No program can restore the ctime, but each
// chmod, rename and link changes it too. While the daemon runs, events tell these apart: without a write event there
// was no write. After a start, and where events are lost or unavailable, the file is read again.
package changecheck

import (
	"time"

	"resonate/internal/folder"
	"resonate/watcher"
)

// A Tracker belongs to a replica's loop. The zero value knows of no events.
type Tracker struct {
	changeAt      func(path string) watcher.Change // while a batch or a listing is handled; nil: nothing is known
	unseen        map[string]bool                  // directories to be scanned, below which events may be missing
	coveredByScan func(path string) bool           // the part of them that the running scan covers
	fleeting      time.Time                        // see UnknownName; zero: never
	compared      time.Time                        // the value of fleeting when the running full scan began
}

// InUse reports whether a batch of events or a listing is being handled.
func (t *Tracker) InUse() bool { return t.changeAt != nil }

// UseScan is Use for what a scan has listed. A file without an event counts as unwritten, unless events may be missing,
// as in the first scan.
func (t *Tracker) UseScan(first bool) (end func()) {
	return t.Use(func(path string) watcher.Change {
		if first || t.coveredByScan != nil && t.coveredByScan(path) {
			return watcher.Content
		}
		return watcher.Attributes
	})
}

// UnknownName notes that some file may have been written through a hard link that is not known, and so without an event
// of its own. Until the next full scan ends, events prove nothing about earlier records.
func (t *Tracker) UnknownName() { t.fleeting = time.Now() }

// UnknownNameSince returns when UnknownName was last called, unless a full scan has begun and ended since.
func (t *Tracker) UnknownNameSince() (at time.Time, ok bool) { return t.fleeting, !t.fleeting.IsZero() }

// Covers reports whether events prove something about a file that was recorded with a ctime.
func (t *Tracker) Covers(ctime int64) bool {
	return t.fleeting.IsZero() || ctime > t.fleeting.UnixNano()
}

// Use makes changeAt the source of what changed at a path, until end is called.
func (t *Tracker) Use(changeAt func(path string) watcher.Change) (end func()) {
	before := t.changeAt
	t.changeAt = changeAt
	return func() { t.changeAt = before }
}

// UseOwn is Use for when this node itself has changed the inode of a file that was as recorded.
func (t *Tracker) UseOwn() (end func()) {
	return t.Use(func(string) watcher.Change { return watcher.Attributes })
}

// MostAt returns the largest change that may have happened to the file at a path.
func (t *Tracker) MostAt(path string) watcher.Change {
	if t.changeAt == nil {
		return watcher.Content
	}
	return t.changeAt(path)
}

// WritesAt returns what is known of writes to the file at a path, which was recorded with a ctime.
func (t *Tracker) WritesAt(path string, ctime int64, trigger Trigger) Writes {
	written := ctime < 0 // see catalog.Written: the lack of later events does not undo that
	switch most := t.MostAt(path); {
	case most == watcher.Attributes && t.Covers(ctime) && !written:
		return Excluded
	case most == watcher.Attributes:
		return Suspected
	case trigger == ByScan || !t.InUse():
		return Unknown
	case most == watcher.Names:
		return Replaced
	}
	return Suspected
}

// MissingBelow notes that a directory is about to be compared because events of it may be missing.
func (t *Tracker) MissingBelow(dir string) {
	if t.unseen == nil {
		t.unseen = make(map[string]bool)
	}
	t.unseen[dir] = true
}

// EventsMissing reports whether a scan that makes up for lost events is still running.
func (t *Tracker) EventsMissing(scanning bool) bool {
	return scanning && (len(t.unseen) > 0 || t.coveredByScan != nil)
}

// AwaitsScan is EventsMissing, and also true before that scan has begun.
func (t *Tracker) AwaitsScan(scanning bool) bool {
	return len(t.unseen) > 0 || t.EventsMissing(scanning)
}

// ScanBegins makes the scan of dir, which begins now, read the files that may have changed without an event.
func (t *Tracker) ScanBegins(dir string) {
	covers := folder.Below(dir)
	var dirs []string
	for d := range t.unseen {
		if covers(d) {
			dirs = append(dirs, d)
			delete(t.unseen, d)
		}
	}
	t.compared = time.Time{}
	if dir == "" {
		t.compared = t.fleeting
	}
	t.coveredByScan = nil
	if len(dirs) > 0 {
		t.coveredByScan = folder.Below(dirs...)
	}
}

// FullScanEnded notes that a scan of the whole folder has ended.
func (t *Tracker) FullScanEnded() {
	if t.fleeting.Equal(t.compared) {
		t.fleeting = time.Time{}
	}
}
