// Package undelete keeps the removal of a whole folder from deleting the peers' files.
//
// rm -r, and mv to another disk, delete file by file. Until they reach the marker, that looks like any other deletion,
// and it is published as fast. So a node remembers its current [Run] of deletions. If the marker is deleted in the same
// run, the node withdraws them before it stops, and each peer's [Restorer] brings the files back from the history.
package undelete

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/merkle"
)

const (
	pause      = 3 * time.Second  // without a deletion ends a run, unless a program is still at work
	blindPause = 30 * time.Second // takes its place on a system that does not show that
)

// A Run is the deletions that have followed each other without a pause. It belongs to the replica's loop.
type Run struct {
	folder *folder.Folder
	loop   *loop.Loop

	published map[string]bool
	began     time.Time // zero: there is no run
	last      time.Time // when it was last seen to go on
	due       time.Time // when to check whether it has ended
	ended     time.Time // when the previous run did
	checking  bool
}

// NewRun returns an empty run.
func NewRun(f *folder.Folder, l *loop.Loop) *Run { return &Run{folder: f, loop: l} }

// Found notes that the synced version e is gone from the disk. Its deletion may be published later, or be held. Files
// that are newer than the run do not prolong it, or a program's temporary files would keep it from ever ending.
func (r *Run) Found(e *merkle.Entry, now time.Time) {
	if e.Live() && !r.began.IsZero() && e.MTime <= r.began.UnixNano() {
		r.prolong(now)
	}
}

// prolong keeps the ends of two runs blindPause apart. The check reads the open files of all processes, and a database
// that deletes its journal after each commit would have it repeated all the time.
func (r *Run) prolong(now time.Time) {
	r.last, r.due = now, now.Add(pause)
	if earliest := r.ended.Add(blindPause); r.due.Before(earliest) {
		r.due = earliest
	}
}

// Published adds a deletion to the run, or begins one.
func (r *Run) Published(path string, now time.Time) {
	if r.began.IsZero() {
		r.began, r.published = now, make(map[string]bool)
		r.prolong(now)
	}
	r.published[path] = true
}

// Tend ends the run after a pause.
func (r *Run) Tend(now time.Time) {
	switch {
	case r.began.IsZero() || r.checking:
	case now.Before(r.due):
		r.loop.WakeIn(r.due.Sub(now))
	default:
		r.checking = true
		r.loop.Go(func() {
			atWork, known := isAtWork(r.folder.Root.Name())
			r.loop.Post(func() { r.checked(atWork, known, time.Now()) })
		})
	}
}

func (r *Run) checked(atWork, known bool, now time.Time) {
	switch r.checking = false; {
	case now.Before(r.due): // it has gone on meanwhile
	case atWork || r.markerIsDeleted():
		r.prolong(now)
	case !known && now.Sub(r.last) < blindPause:
		r.due = r.last.Add(blindPause)
	default:
		r.began, r.ended, r.published = time.Time{}, now, nil
	}
}

// markerIsDeleted is false for a folder that was only renamed or unmounted: its open root still leads to the marker.
func (r *Run) markerIsDeleted() bool {
	_, err := r.folder.Root.Lstat(folder.MarkerPath)
	return folder.Absent(err)
}

// OfRemoval returns the published deletions that were a part of the folder's removal: none while the marker exists.
func (r *Run) OfRemoval() []string {
	if len(r.published) == 0 || !r.markerIsDeleted() {
		return nil
	}
	return slices.Sorted(maps.Keys(r.published))
}
