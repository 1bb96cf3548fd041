package replica

import (
	"cmp"
	"errors"
	"sync"
	"time"

	"resonate/audit"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/safety/triage"
	"resonate/replica/internal/core/state/catalog"
	"resonate/transfer"
)

// meta returns the stored state of the replica as a whole.
func (r *Replica) meta(clean bool) *index.Meta {
	boot := r.o.BootID
	if r.unclean { // until the folder is scanned, a kill must not hide the crash
		boot, clean = r.before, false
	}
	m := &index.Meta{
		Node: r.self, Boot: boot, Clean: clean, Reserved: r.catalog.Stamps.Reserved(),
		Seen: r.catalog.Seen(), Horizon: r.catalog.Horizon(), Written: r.catalog.Gathered(),
	}
	r.reread.Save(m)
	r.metadata.Save(m)
	r.lineage.Save(m)
	r.backups.Save(m)
	if clean { // no more stamps are issued, so the next run need not skip a minute ahead
		m.Reserved = r.catalog.Stamps.Last()
	}
	for _, n := range merkle.SortedNodes(r.members) {
		m.Members = append(m.Members, index.Known{Node: n, Seen: r.members[n]})
	}
	return m
}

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

// finalCommit saves the remaining state when Run ends. clean says that the files match their records.
func (r *Replica) finalCommit(clean bool) error {
	if err := r.rules.Save(); err != nil {
		r.log.Warn("cannot save the state of the ignore rules", "err", err)
	}
	if clean {
		r.audit.Add(audit.Record{Kind: audit.Ended})
	}
	for path := range r.paths.with(changedHere) { // the times may not show a change of attributes to the next scan
		if rec := r.catalog.Record(path); rec != nil && rec.Looked > 0 {
			rec.Doubt(catalog.Attributes)
			r.catalog.MarkDirty(path)
		}
	}
	r.flusher = nil // versions that wait for a flush are no longer applied
	return r.catalog.FinalCommit(clean)
}

// A catalogHost is a replica as package catalog needs it.
type catalogHost struct{ r *Replica }

func (h catalogHost) Save(path string) index.Change             { return h.r.savePath(path) }
func (h catalogHost) Meta(clean bool) *index.Meta               { return h.r.meta(clean) }
func (h catalogHost) OldestIntent() uint64                      { return h.r.flusher.Oldest() }
func (h catalogHost) Committed(err error, group []index.Change) { h.r.synced(err, group) }

// BeforeIndex writes the audit, and syncs it with the log of intents and the folder. The syncs run together, so that a
// file system can join them. A failure of the audit is retried and reported elsewhere.
func (h catalogHost) BeforeIndex(meta *index.Meta, group []index.Change) error {
	r := h.r
	auditErr := r.audit.Write()
	r.backups.Advance(meta, len(group) > 0)
	var logErr error
	var syncs sync.WaitGroup
	syncs.Go(func() { auditErr = errors.Join(auditErr, r.audit.Sync()) })
	syncs.Go(func() { logErr = r.intents.SyncEarlier() })
	err := r.syncFolder(group)
	if syncs.Wait(); auditErr != nil {
		r.log.Debug("cannot write the audit log before the index", "cause", auditErr)
	}
	return cmp.Or(err, logErr)
}

func (h catalogHost) Failed(err error) {
	if err == nil {
		h.r.problems.Clear(indexOwner, folder.StateDir)
		return
	}
	h.r.problems.Report(indexOwner, folder.StateDir, "state cannot be written: "+err.Error(), "free space, or make the state directory "+h.r.folder.State+" writable")
}

func (h catalogHost) Queued(path string) bool {
	for _, p := range h.r.peers {
		if p.IsQueued(path) {
			return true
		}
	}
	return false
}

// Only these two functions convert between the state of a path and its stored form, for the index and the intents. What
// they leave out, the next start gets from its scan and from the peers.

// loadPath restores the saved state of a path.
func (r *Replica) loadPath(path string, from index.Record) {
	r.worked++
	r.reportRefused(path, from.Disk)
	if len(from.Before) > 0 {
		if r.bases.Track(path); !from.Entry.Live() {
			r.bases.NoteDeleted(path)
		}
	}
	r.paths.setHeldBefore(path, hold.Stored(from, r.index.Meta))
	if from.Suspect && from.Unwanted.IsZero() && from.Disk.Kind == merkle.File && from.Disk.Inode != 0 {
		r.reread.AfterSync(path)
	}
	if from.Entry != nil {
		r.links.Synced.Add(path, from.Entry)
	}
	r.catalog.Load(path, from)
}

// savePath returns what the index is to hold of a path.
func (r *Replica) savePath(path string) index.Change {
	p := r.at(path)
	c := r.catalog.Stored(path, p.is(onHold|onHoldBefore))
	if c.Record != nil && (p.is(onHold|onHoldBefore) || r.reread.Has(path, reread.FailedSync)) {
		to := new(*c.Record)
		c.Record = to
		cmp.Or(p.held.why(), p.heldBefore).Store(to)
		to.Suspect = to.Suspect || r.reread.Has(path, reread.FailedSync)
		if p.held.fact() == reconcile.Undoing {
			to.Suspect, to.Unwanted = true, triage.Fingerprint(p.held.attrs)
		}
	}
	return c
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

// acquit notes that the file at a path is a user's work after all.
func (r *Replica) acquit(path string) {
	if rec := r.catalog.Record(path); rec != nil && rec.Suspect {
		rec.Acquit()
		r.markChanged(path)
	}
}

// dropHold forgets the hold of a path, here and in the index.
func (r *Replica) dropHold(path string) {
	if r.at(path).is(onHold | onHoldBefore) {
		r.paths.setHeld(path, nil)
		r.paths.setHeldBefore(path, hold.Hold{})
		r.markChanged(path)
	}
}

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
