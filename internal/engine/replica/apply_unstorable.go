package replica

import (
	"errors"
	"slices"
	"strings"
	"time"

	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// Some versions cannot be stored on this disk: the file system refuses the name or the kind, or treats the name as
// equal to another. Such a version still enters the tree, and package unstorable keeps its content for the peers. This
// file stores these versions, and queues them again when the obstacle may be gone.

// isRefused reports whether this disk cannot store the live version e at path.
func (ap *applier) isRefused(path string, e *merkle.Entry) bool {
	dir := dirOf(path)
	// A directory that has not arrived yet contains no name that could clash, so the disk is not asked. Thousands of
	// versions may wait for that directory, and each is retried every second.
	dirIsComing := dir != "" && ap.at(dir).is(inbound) && ap.catalog.CurrentDisk(dir).Kind == 0 && !ap.isUnstorable(dir)
	if dirIsComing && !ap.unstorable.MayRefuse(strings.TrimPrefix(path, dir+"/")) && !ap.unstorable.RefusesKind(e) {
		return false
	}
	return e.Live() && ap.isOffDisk(path) && ap.unstorable.Obstacle(path, e) != nil
}

// storeOffDisk adds e to the tree, although this disk cannot store its name.
func (ap *applier) storeOffDisk(in *incoming, e *merkle.Entry) error {
	o := ap.unstorable.Obstacle(in.path, e)
	if o == nil { // the obstacle has just gone, so the version is retried
		return errChangedHere
	}
	blocks, fetched := in.content.Blocks(), in.content.Ready() && e.Content == in.theirs.Content
	if fetched && e.Kind == merkle.File && e.Size > 0 && !ap.unstorable.Has(e.Content) {
		if err := ap.unstorable.Put(in.content.Temp(), e.Content); err != nil {
			return err
		}
		in.content.Take()
	}
	mine := ap.tree.Get(in.path)
	rec := ap.catalog.EnsureRecord(in.path)
	switch {
	case blocks != nil && blocks.Root() == e.Content:
		rec.SetBlocks(blocks)
	case mine == nil || mine.Content != e.Content:
		rec.SetBlocks(nil)
	}
	rec.SetDisk(index.Disk{Refused: catalog.RefusedName + "\x00"})
	rec.ClearSuspect()
	rec.Ignored, rec.Behind = false, false
	ap.catalog.SetWithheld(in.path, false)
	ap.markChanged(in.path)
	ap.paths.setUnstorable(in.path, o.ClashesWith)
	ap.unstorable.Changed()
	ap.reportUnstorable(in.path, o)
	in.dirMTime = 0
	ap.finish(in, e)
	return nil
}

// reportUnstorable reports why the path at cannot be stored. If the cause is a directory above it, only that directory
// is reported.
func (ap *applier) reportUnstorable(at string, o *unstorable.NameConflict) {
	if at != o.Path {
		ap.paths.setRefusal(at, nil)
	}
	ap.reportPartial(o.Path, "not stored here: "+o.Cause(), o.Remedy())
}

// retryUnstorable queues the entries that this disk could not store, if the reason, such as a clashing name, may be
// gone.
func (ap *applier) retryUnstorable() {
	if ap.paths.count(vacated) > 0 {
		for path, p := range ap.paths.with(unstorableName) {
			if dir := dirOf(path); ap.at(p.clashesWith).is(vacated) || dir != "" && ap.at(dir).is(vacated) {
				ap.paths.mark(path, becomingStorable)
			}
		}
		ap.paths.unmarkAll(vacated)
	}
	for _, path := range ap.paths.sorted(becomingStorable) {
		// A path with queued versions stays marked, because those may change nothing.
		if len(ap.at(path).incoming) == 0 {
			ap.paths.unmark(path, becomingStorable)
			ap.backlog.fetchAbsent(path)
		}
	}
}

var errNameReserved = errors.New("another spelling of its name has only just been freed, and a program may be saving that file")

// takesReservedName reports whether in, whose name has clashed with another on this disk, would take that name just
// after a user has freed it. It has to wait then, because an editor may be in the middle of saving that file.
func (ap *applier) takesReservedName(in *incoming, f *reconcile.Facts, now time.Time) bool {
	return f.LocalState.Unstorable && !f.LocalState.Refused && in.theirs.Live() && ap.unstorable.IsReserved(ap.at(in.path).clashesWith, now)
}

// retryClashing queues the entries that this disk could not store because they clashed with the name which in has just
// freed. The acknowledgement of in waits until they are in place.
func (ap *applier) retryClashing(in *incoming) {
	if !ap.at(in.path).is(vacated) {
		return
	}
	for _, path := range ap.paths.sorted(unstorableName) {
		if p := ap.at(path); p.clashesWith == in.path && len(p.incoming) == 0 {
			ap.backlog.fetchAbsent(path)
			if own := ap.at(path).first(); own != nil {
				own.acks = slices.Clone(shareAcks(in.acks, 1))
			}
		}
	}
}
