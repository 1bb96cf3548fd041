package replica

import (
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/catalog"
	"resonate/transfer"
)

// setDisk records the state of a path on disk. A scan that finds this state finds no change.
func (r *Replica) setDisk(path string, d index.Disk, blocks merkle.BlockList) {
	rec := r.catalog.EnsureRecord(path)
	if blocks != nil {
		r.rememberList(path)
	}
	rec.SetDisk(d)
	rec.SetBlocks(blocks)
	rec.Acquit()
	rec.Ignored, rec.Behind = false, false
	r.reportRefused(path, d)
	r.markChanged(path)
}

// dropDisk records that nothing is on disk at path.
func (r *Replica) dropDisk(path string) {
	if rec := r.catalog.Record(path); rec != nil {
		*rec = catalog.Record{}
		r.ownWrites.Drop(path)
		r.reportRefused(path, rec.Disk())
		r.markChanged(path)
		r.noteVacated(path)
	}
}

// markChanged schedules the record of path for the next commit to the index.
func (r *Replica) markChanged(path string) { r.catalog.RecordChanged(path) }

// noteRecord is called by the catalog for each record that has changed.
func (r *Replica) noteRecord(path string) {
	r.paths.mark(path, justRecorded)
	r.marks.RecordChanged(path)
	r.own.RecordChanged(path)
	r.checkpoints.Note(path)
	r.worked++
}

// acquit notes that the file at a path is a user's work after all.
func (r *Replica) acquit(path string) {
	if rec := r.catalog.Record(path); rec != nil && rec.Suspect {
		rec.Acquit()
		r.markChanged(path)
	}
}

// doubtContent makes the next scan read a file whose times hide a change.
func (r *Replica) doubtContent(path string) { r.catalog.EnsureRecord(path).Doubt(catalog.Written) }

// rememberList remembers the block list of the synced file at path, which is about to be replaced.
func (r *Replica) rememberList(path string) {
	e := r.tree.Get(path)
	if !e.Live() || e.Kind != merkle.File || e.Size < transfer.MinOldList*merkle.MinBlock {
		return
	}
	if list, err := r.catalog.BlockList(path); err == nil && list.Size() == e.Size {
		r.oldLists.Add(path, e.Content, list, time.Now())
	}
}

// knownAt returns the file at a path if its record surely describes the synced content, or nil.
func (r *Replica) knownAt(path string) *transfer.KnownFile {
	rec, e := r.catalog.Record(path), r.tree.Get(path)
	if rec == nil || rec.Suspect || rec.Ignored || rec.Behind || !e.Live() || e.Kind != merkle.File {
		return nil
	}
	if r.at(path).is(openForWriting) || r.reread.Has(path, reread.Any) || r.tick.IsCoarse() || r.tick.ReadInTick(rec.Disk()) {
		return nil // it may have been written to since it was read
	}
	return &transfer.KnownFile{Disk: rec.Disk(), Content: e.Content}
}

func (r *Replica) isUnrecorded(path string) bool { return r.catalog.LastDisk(path).Kind == 0 }

// unknown reports whether nothing is known of a path, not even that it has changed.
func (r *Replica) unknown(path string) bool {
	return path != "" && r.catalog.Record(path) == nil && r.at(path).change == nil
}

// recordAsFound records the file of a change as it was found.
func (r *Replica) recordAsFound(c *change) {
	blocks := c.blocks
	if rec := r.catalog.Record(c.path); c.keepBlocks && rec != nil {
		blocks = rec.Blocks()
	}
	r.setDisk(c.path, c.disk, blocks)
}
