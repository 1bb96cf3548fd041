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
	pause     = 3 * time.Second  // a series of deletions ends after this pause, unless a program is at work
	longPause = 30 * time.Second // replaces pause on a system that cannot list open files
)

// A Run is the deletions that have followed each other without a pause. It belongs to the replica's loop.
type Run struct {
	folder *folder.Folder
	loop   *loop.Loop

	published map[string]*merkle.Entry // the version that each deletion has replaced
	began     time.Time                // when the current series of deletions began; zero: there is none
	last      time.Time                // when the run was last extended
	due       time.Time                // when to check whether the run has ended
	ended     time.Time                // when the previous run ended
	checking  bool
}

// NewRun returns a Run that has no deletions yet.
func NewRun(f *folder.Folder, l *loop.Loop) *Run { return &Run{folder: f, loop: l} }

// Found is called when the synced version e is found missing from the disk, before its deletion is published or held.
// It prolongs the current series of deletions. A file that is newer than the series does not, or a program's temporary
// files would keep the series from ever ending.
func (r *Run) Found(e *merkle.Entry, now time.Time) {
	if e.Live() && !r.began.IsZero() && e.MTime <= r.began.UnixNano() {
		r.prolong(now)
	}
}

// prolong postpones the end of the current series of deletions. It also keeps the ends of two series at least longPause
// apart. The check for the end reads the open files of all processes, and a database that deletes its journal after
// each commit would trigger it constantly.
func (r *Run) prolong(now time.Time) {
	r.last, r.due = now, now.Add(pause)
	if earliest := r.ended.Add(longPause); r.due.Before(earliest) {
		r.due = earliest
	}
}

// Published adds the deletion of the version old to the current series of deletions, or begins a series.
func (r *Run) Published(path string, old *merkle.Entry, now time.Time) {
	if r.began.IsZero() {
		r.began, r.published = now, make(map[string]*merkle.Entry)
		r.prolong(now)
	}
	r.published[path] = old
}

// EndAfterPause ends the series of deletions once none has come for a while, and no program is still changing the
// folder. It looks for such a program on a worker.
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

// checked ends or prolongs the series of deletions after a look at the running programs. atWork says that a program is
// changing the folder, and known that the system can tell.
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

// A Withdrawal has new versions for a store, which bring back the files that were deleted as a part of removing the
// folder. They do not enter this node's own tree, because its folder is gone.
type Withdrawal struct {
	Began    time.Time // when the deletions began
	Versions map[string]*merkle.Entry
}

// Withdrawal returns new versions that bring back the paths which the current series of deletions has left deleted in
// tree.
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
