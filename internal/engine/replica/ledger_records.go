package replica

import (
	"time"

	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file changes the records. A record is the file that this node last saw or left on the disk at a path, and the
// scanner takes any difference from it for a local change. So whoever changes a file for a peer must update its record
// in the same call on the loop, or the change would be published back.

// setDisk records the state of a path on disk. A scan that finds this state finds no change.
func (ld *ledger) setDisk(path string, d index.Disk, blocks merkle.BlockList) {
	rec := ld.catalog.EnsureRecord(path)
	if blocks != nil {
		ld.rememberList(path)
	}
	rec.SetDisk(d)
	rec.SetBlocks(blocks)
	rec.ClearSuspect()
	rec.Ignored, rec.Behind = false, false
	ld.catalog.SetWithheld(path, false)
	ld.reportRefused(path, d)
	ld.markChanged(path)
}

// dropDisk records that nothing is on disk at path.
func (ld *ledger) dropDisk(path string) {
	if metadata.Withheld(ld.catalog.LastDisk(path)) != 0 { // its file in the history lacks some of its mode
		ld.restorer.Modes.Note(path, ld.tree.Get(path), nil)
	}
	if rec := ld.catalog.Record(path); rec != nil {
		*rec = catalog.Record{}
		ld.ownWrites.Drop(path)
		ld.reportRefused(path, rec.Disk())
		ld.markChanged(path)
		ld.noteVacated(path)
	}
}

// markChanged schedules the record of path for the next commit to the index.
func (ld *ledger) markChanged(path string) { ld.catalog.RecordChanged(path) }

// noteRecord is called by the catalog for each record that has changed. It notifies everything that depends on records.
func (ld *ledger) noteRecord(path string) {
	ld.paths.mark(path, justRecorded)
	ld.readOnly.RecordChanged(path)
	ld.own.RecordChanged(path)
	ld.checkpoints.Note(path)
	ld.replication.RecordChanged(path)
	ld.noteContent(path)
	ld.worked++
}

// noteContent checks whether the synced or first incoming version of path has a content that no peer could supply. If
// so, it schedules a retry of the versions that need this content, since it may now be on this disk.
func (ld *ledger) noteContent(path string) {
	if len(ld.search.missed) == 0 {
		return
	}
	note := func(e *merkle.Entry) {
		if e != nil && ld.search.missed[e.Content] {
			delete(ld.search.missed, e.Content)
			ld.search.found = append(ld.search.found, e.Content)
			ld.loop.WakeIn(0)
		}
	}
	if note(ld.tree.Get(path)); ld.at(path).is(inbound) {
		note(ld.at(path).first().theirs)
	}
}

// clearSuspect records that the file at path is not damaged after all, but a user's work.
func (ld *ledger) clearSuspect(path string) {
	if rec := ld.catalog.Record(path); rec != nil && rec.Suspect {
		rec.ClearSuspect()
		ld.markChanged(path)
	}
}

// forceRehash makes the next scan read the file at path, even if its size and times are as recorded.
func (ld *ledger) forceRehash(path string) {
	ld.catalog.EnsureRecord(path).MarkForReread(catalog.Written)
}

// rememberList keeps the block list of the large synced file at path in oldLists. It is called before the record gets
// the list of a new version.
func (ld *ledger) rememberList(path string) {
	e := ld.tree.Get(path)
	if !e.Live() || e.Kind != merkle.File || e.Size < transfer.MinOldList*merkle.MinBlock {
		return
	}
	if list, err := ld.catalog.BlockList(path); err == nil && list.Size() == e.Size {
		ld.oldLists.Add(path, e.Content, list, time.Now())
	}
}

// knownAt returns the record and content hash of the file at path, so that a transfer can use it without hashing it. It
// returns nil unless a matching stat would prove that the file has the synced content.
func (ld *ledger) knownAt(path string) *transfer.KnownFile {
	rec, e := ld.catalog.Record(path), ld.tree.Get(path)
	if rec == nil || rec.Suspect || rec.Ignored || rec.Behind || !e.Live() || e.Kind != merkle.File {
		return nil
	}
	if ld.at(path).is(openForWriting) || ld.reread.Has(path, reread.Any) || ld.tick.IsCoarse() || ld.tick.ReadInTick(rec.Disk()) {
		return nil // it may have been written to since it was read
	}
	return &transfer.KnownFile{Disk: rec.Disk(), Content: e.Content}
}

func (ld *ledger) isUnrecorded(path string) bool { return ld.catalog.LastDisk(path).Kind == 0 }

// unknown reports whether a path has neither a record nor a local change.
func (ld *ledger) unknown(path string) bool {
	return path != "" && ld.catalog.Record(path) == nil && ld.at(path).change == nil
}

// recordAsFound makes the file that c describes the record of its path, so that it no longer counts as changed.
func (ld *ledger) recordAsFound(c *change) {
	blocks := c.blocks
	if rec := ld.catalog.Record(c.path); c.keepBlocks && rec != nil {
		blocks = rec.Blocks()
	}
	ld.setDisk(c.path, c.disk, blocks)
}
