package replica

import (
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/catalog"
)

// Only these two functions convert between the state of a path and its stored form, for the index and the intents. What
// they leave out, the next start gets from its scan and from the peers.

// loadPath restores the saved state of a path.
func (r *Replica) loadPath(path string, from index.Record) {
	var rec catalog.Record
	rec.Suspect, rec.Ignored, rec.Behind = from.Suspect, from.Ignored, from.Behind
	if !from.Unwanted.IsZero() {
		rec.Condemn(from.Unwanted)
	}
	rec.SetDisk(from.Disk)
	rec.SetDirMTime(from.Hint)
	rec.SetBefore(from.Before)
	r.worked++
	r.reportRefused(path, from.Disk)
	if len(from.Before) > 0 {
		r.bases.Track(path)
	}
	r.paths.note(path, onHoldBefore, from.Held)
	if from.Suspect && from.Unwanted.IsZero() && from.Disk.Kind == merkle.File && from.Disk.Inode != 0 {
		r.paths.mark(path, inDoubt)
	}
	if from.Entry != nil {
		r.catalog.PutEntry(path, from.Entry)
		r.links.Synced.Add(path, from.Entry)
		r.catalog.NoteStamps(from.Entry.Version.Vector)
	}
	r.catalog.PackRecord(path, rec)
}

// savePath returns what the index is to hold of a path.
func (r *Replica) savePath(path string) index.Change {
	e, rec, p := r.tree.Get(path), r.catalog.Record(path), r.at(path)
	if rec == nil && e == nil && !p.held.ofCopy() && !p.is(onHoldBefore) {
		return index.Change{Path: path}
	}
	if rec == nil {
		rec = &catalog.Record{}
	}
	blocks := r.catalog.UnsavedBlocks(path, rec, e)
	unwanted := rec.Unwanted()
	if p.held.fact() == reconcile.Undoing {
		unwanted = p.held.fingerprint()
	}
	return index.Change{
		Path: path,
		Record: &index.Record{
			Entry: e, Disk: rec.Disk(), Hint: rec.DirMTime(), Ignored: rec.Ignored, Behind: rec.Behind, Before: rec.Before(),
			Suspect: rec.Suspect || p.held.fact() == reconcile.Undoing || p.is(inDoubt),
			Held:    p.held.ofBurst() || p.held.ofCopy() || p.is(onHoldBefore), Unwanted: unwanted,
		},
		Blocks:     blocks,
		KeepBlocks: blocks == nil && e.Live() && e.Kind == merkle.File && e.Size > 0,
	}
}
