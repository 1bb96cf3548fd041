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
	pause     = 3 * time.Second  // a run ends after this long without a deletion, unless a program is at work
	longPause = 30 * time.Second // replaces pause on a system that cannot list open files
)

// A Run is the deletions that have followed each other without a pause. It belongs to the replica's loop.
type Run struct {
	folder *folder.Folder
	loop   *loop.Loop

	published map[string]*merkle.Entry // the version that each deletion has replaced
	began     time.Time                // zero: there is no run
	last      time.Time                // when the run was last extended
	due       time.Time                // when to check whether the run has ended
	ended     time.Time                // when the previous run ended
	checking  bool
}

// NewRun returns an empty run.
func NewRun(f *folder.Folder, l *loop.Loop) *Run { return &Run{folder: f, loop: l} }

// Found is called when the synced version e is found missing from the disk, before its deletion is published or held.
// It extends the current run. A file that is newer than the run does not, or a program's temporary files would keep the
// run from ever ending.
func (r *Run) Found(e *merkle.Entry, now time.Time) {
	if e.Live() && !r.began.IsZero() && e.MTime <= r.began.UnixNano() {
		r.prolong(now)
	}
}

// prolong extends the run. It also keeps the ends of two runs at least longPause apart. The check for the end reads
// the open files of all processes, and a database that deletes its journal after each commit would trigger it
// constantly.
func (r *Run) prolong(now time.Time) {
	r.last, r.due = now, now.Add(pause)
	if earliest := r.ended.Add(longPause); r.due.Before(earliest) {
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

// EndAfterPause ends the run once no deletion has come for a while, and no program is still changing the folder. It
// checks the second on a worker.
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

// checked handles the result of EndAfterPause. atWork says that a program is changing the folder, and known that the
// system can tell.
func (r *Run) checked(atWork, known bool, now time.Time) {
	switch r.checking = false; {
	case now.Before(r.due): // a deletion has extended the run during the check
	case atWork || r.markerIsDeleted():
		r.prolong(now)
	case !known && now.Sub(r.last) < longPause:
		r.due = r.last.Add(longPause)
	default:
		r.began, r.ended, r.published = time.Time{}, now, nil
	}
}

// markerIsDeleted reports whether the folder's marker was deleted. It is false for a folder that was only renamed or
// unmounted, because the open root still leads to the marker.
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

// A Withdrawal has new versions that bring back the files which a run has deleted, for a store. They do not enter this
// node's own tree, because its folder is gone.
type Withdrawal struct {
	Began    time.Time // of the run
	Versions map[string]*merkle.Entry
}

// Withdrawal returns a version for each path that the run has left deleted in a tree.
func (r *Run) Withdrawal(tree *merkle.Tree, by reconcile.Author) *Withdrawal {
	w := &Withdrawal{Began: r.began, Versions: make(map[string]*merkle.Entry)}
	for path, old := range r.published {
		if now := tree.Get(path); old.Live() && !now.Live() && !r.isStaleJournal(path, tree) {
			w.Versions[path] = reconcile.Publish(cmp.Or(now, reconcile.Publish(old, nil, by)), &old.Attributes, by)
		}
	}
	return w
}

// isStaleJournal reports whether a path is a journal that is no newer than its database. SQLite has deleted that
// journal after a commit, and would roll the commit back if the journal returned.
func (r *Run) isStaleJournal(path string, tree *merkle.Tree) bool {
	u, role := appfiles.Of(path, appfiles.ByName)
	database := tree.Get(u.Root)
	if !database.Live() {
		database = r.published[u.Root]
	}
	return role == appfiles.Journal && database.Live() && r.published[path].MTime <= database.MTime
}
