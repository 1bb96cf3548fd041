// Package wipeguard keeps the removal of a whole folder from deleting the peers' files.
//
// rm -r, and mv to another disk, delete file by file. Until they reach the marker, that looks like any other deletion,
// and it is published as fast. So a node remembers its current [Run] of deletions. If the marker is deleted in the same
// run, the node withdraws them before it stops, and each peer's [Restorer] brings the files back from the history.
// A store gets the files as new versions: see [Withdrawal].
package wipeguard

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/pkg/sys/process"
)

const (
	pause      = 3 * time.Second  // without a deletion ends a run, unless a program is still at work
	blindPause = 30 * time.Second // takes its place on a system that does not show that
)

// A Run is the deletions that have followed each other without a pause. It belongs to the replica's loop.
type Run struct {
	folder *folder.Folder
	loop   *loop.Loop

	published map[string]*merkle.Entry // what the deletions have replaced
	began     time.Time                // zero: there is no run
	last      time.Time                // when it was last seen to go on
	due       time.Time                // when to check whether it has ended
	ended     time.Time                // when the previous run did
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

// Published adds the deletion of the version old to the run, or begins one.
func (r *Run) Published(path string, old *merkle.Entry, now time.Time) {
	if r.began.IsZero() {
		r.began, r.published = now, make(map[string]*merkle.Entry)
		r.prolong(now)
	}
	r.published[path] = old
}

// EndAfterPause ends the run after a pause.
func (r *Run) EndAfterPause(now time.Time) {
	switch {
	case r.began.IsZero() || r.checking:
	case now.Before(r.due):
		r.loop.WakeIn(r.due.Sub(now))
	default:
		r.checking = true
		r.loop.Go(func() {
			atWork, known := process.IsChanging(r.folder.Root.Name())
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

// A Withdrawal publishes again what a run has deleted. The folder's own tree does not get these versions: it has no
// files any more.
type Withdrawal struct {
	Began    time.Time // of the run
	Versions map[string]*merkle.Entry
}

// Withdrawal returns a version for each path that the run has left deleted in a tree.
func (r *Run) Withdrawal(tree *merkle.Tree, by reconcile.Author) *Withdrawal {
	w := &Withdrawal{Began: r.began, Versions: make(map[string]*merkle.Entry)}
	for path, old := range r.published {
		if now := tree.Get(path); old.Live() && !now.Live() && !r.isSpent(path, tree) {
			w.Versions[path] = reconcile.Publish(cmp.Or(now, reconcile.Publish(old, nil, by)), &old.Attributes, by)
		}
	}
	return w
}

// isSpent reports whether a path is a journal that is no newer than its database. SQLite has deleted it after a commit,
// and would undo that if it came back.
func (r *Run) isSpent(path string, tree *merkle.Tree) bool {
	u, role := appfiles.Of(path, appfiles.ByName)
	database := tree.Get(u.Root)
	if !database.Live() {
		database = r.published[u.Root]
	}
	return role == appfiles.Journal && database.Live() && r.published[path].MTime <= database.MTime
}
