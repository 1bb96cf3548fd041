package replica

import (
	"errors"
	"slices"
	"strings"
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/shelf"
	"resonate/replica/internal/core/state/catalog"
)

// This file handles what this disk cannot store. It puts entries on the shelf and takes them off (see package shelf),
// and reports the paths that are synced only in part.

// isRefused reports whether something keeps e off this disk. While its directory is on its way, no other name can be
// there, so the disk is not asked: thousands of versions may wait for that directory, and each is retried every second.
func (r *Replica) isRefused(path string, e *merkle.Entry) bool {
	dir := dirOf(path)
	dirIsComing := dir != "" && r.at(dir).is(inbound) && r.catalog.CurrentDisk(dir).Kind == 0 && !r.isShelved(dir)
	if dirIsComing && !r.shelf.MayRefuse(strings.TrimPrefix(path, dir+"/")) && !r.shelf.RefusesKind(e) {
		return false
	}
	return e.Live() && r.isOffDisk(path) && r.shelf.Obstacle(path, e) != nil
}

// storeOffDisk shelves e: it adds it to the tree, although this disk cannot store its name.
func (r *Replica) storeOffDisk(in *incoming, e *merkle.Entry) error {
	o := r.shelf.Obstacle(in.path, e)
	if o == nil { // it has just gone
		return errChangedHere
	}
	blocks, fetched := in.content.Blocks(), in.content.Ready() && e.Content == in.theirs.Content
	if fetched && e.Kind == merkle.File && e.Size > 0 && !r.shelf.Has(e.Content) {
		if err := r.shelf.Put(in.content.Temp(), e.Content); err != nil {
			return err
		}
		in.content.Take()
	}
	mine := r.tree.Get(in.path)
	rec := r.catalog.EnsureRecord(in.path)
	switch {
	case blocks != nil && blocks.Root() == e.Content:
		rec.SetBlocks(blocks)
	case mine == nil || mine.Content != e.Content:
		rec.SetBlocks(nil)
	}
	rec.SetDisk(index.Disk{Refused: catalog.RefusedName + "\x00"})
	rec.Acquit()
	rec.Ignored, rec.Behind = false, false
	r.markChanged(in.path)
	r.paths.setShelved(in.path, o.ClashesWith)
	r.shelf.Changed()
	r.reportShelved(in.path, o)
	in.dirMTime = 0
	r.finish(in, e)
	return nil
}

// reportShelved reports to the user the topmost path that this disk cannot store.
func (r *Replica) reportShelved(at string, o *shelf.NameConflict) {
	if at != o.Path {
		r.paths.setRefusal(at, nil)
	}
	r.reportPartial(o.Path, "not stored here: "+o.Cause(), o.Remedy())
}

// retryShelved queues the shelved entries whose obstacle may be gone.
func (r *Replica) retryShelved() {
	if r.paths.count(vacated) > 0 {
		for path, p := range r.paths.with(shelvedName) {
			if dir := dirOf(path); r.at(p.clashesWith).is(vacated) || dir != "" && r.at(dir).is(vacated) {
				r.paths.mark(path, leavingShelf)
			}
		}
		r.paths.unmarkAll(vacated)
	}
	for _, path := range r.paths.sorted(leavingShelf) {
		if len(r.at(path).incoming) == 0 { // else it waits for the queued versions, which may change nothing
			r.paths.unmark(path, leavingShelf)
			r.fetchAbsent(path)
		}
	}
}

var errNameReserved = errors.New("another spelling of its name has only just been freed, and a program may be saving that file")

// takesReservedName reports whether a shelved entry would take a name that a user has only just freed.
func (r *Replica) takesReservedName(in *incoming, f *reconcile.Facts, now time.Time) bool {
	return f.Place.Shelved && !f.Place.Refused && in.theirs.Live() && r.shelf.IsReserved(r.at(in.path).clashesWith, now)
}

// retryClashing queues the shelved entries for which in has made room. in is acknowledged when they are in place.
func (r *Replica) retryClashing(in *incoming) {
	if !r.at(in.path).is(vacated) {
		return
	}
	for _, path := range r.paths.sorted(shelvedName) {
		if p := r.at(path); p.clashesWith == in.path && len(p.incoming) == 0 {
			r.fetchAbsent(path)
			if own := r.at(path).first(); own != nil {
				own.acks = slices.Clone(shareAcks(in.acks, 1))
			}
		}
	}
}
