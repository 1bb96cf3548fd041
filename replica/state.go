package replica

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"resonate/audit"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/sys/private"
	"resonate/members"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/safety/triage"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/core/state/lineage"
)

// load opens the index and the intents, and restores the state from them.
func (r *Replica) load() error {
	if err := r.openIndex(); err != nil {
		return err
	}
	meta := r.index.Meta()
	r.catalog.UseIndex(r.index, filepath.Join(r.folder.State, "stamp"), meta.Boot == r.o.BootID)
	for _, k := range meta.Members {
		if !r.Members().Forgotten(members.ID(k.Node)) { // since it was written
			r.members[k.Node] = k.Seen
		}
		r.catalog.NoteStamps(k.Seen)
	}
	r.catalog.NoteStamps(nil) // the records may know higher ones of this node's own
	r.bases.SetKnownToPeers()
	r.interrupted = !meta.Clean
	r.unclean = lineage.Unclean(meta, r.o.BootID)
	r.before = meta.Boot
	if r.unclean {
		r.catalog.Stamps.AbovePowerLoss()
	}
	r.reread.Begin(meta, r.unclean)
	r.metadata.Begin(meta)
	r.lineage = lineage.New(r.self, r.root, r.log, meta.Crash)
	r.backups = newBackupGuard(r, meta)
	if meta.Crash != nil { // the last run may have issued no stamp, and new versions must not fall into their own gap
		r.catalog.Stamps.Above(meta.Crash.Floor)
	}
	// Earlier releases stored all that they found after a crash as suspect, and it is judged again.
	if (r.unclean || meta.Written == 0 && r.reread.Len(reread.FailedSync) > 0) && r.folder.Marker.Folder.Shared {
		r.catalog.Stamps.Above(r.catalog.Stamps.Floor)
		r.lineage.Crashed(meta, r.catalog.Stamps.Last())
	}
	r.catalog.CommitAt(time.Now()) // the index counts as unclean until the final commit
	dir := filepath.Join(r.folder.State, "intents")
	if err := private.MkdirAll(dir); err != nil {
		return err
	}
	intents, left, err := index.OpenIntents(dir)
	if err != nil {
		return err
	}
	r.intents = intents
	r.catalog.UseIntents(intents)
	r.flusher, r.placer = r.newFlusher(), r.newPlacer()
	if err := r.index.Commit(nil, r.meta(false)); err != nil { // from now on the run has not ended cleanly
		return err
	}
	r.journal.Open(r.o.Version)
	r.notes.Load()
	if err := r.recoverFrom(left); err != nil {
		return err
	}
	r.loadShown()
	r.loadPuts()
	r.sessions.Loaded()
	r.reread.Load()
	if err := r.backups.Detect(meta, r.unclean, func() *index.Meta { return r.meta(false) }); err != nil {
		return err
	}
	r.catalog.DropTombstones(r.catalog.Horizon())
	r.notes.Load()
	r.findLeft()
	if len(left) > 0 || len(r.links.Synced) > 0 { // readIndex knows neither what was recovered nor which names are one file
		r.findMetadataDiffs(r.tree.Paths(), time.Now())
	}
	r.scheduleRepairs(time.Now())
	r.tree.Root() // the first hello needs it, and would share the processors with the first scan
	return nil
}

// openIndex opens the index and loads the records. It repairs a damaged index: the scan and the peers supply what is
// lost. If nothing of it can be read, it sets the index aside.
func (r *Replica) openIndex() (err error) {
	path := filepath.Join(r.folder.State, "index.db")
	for range 2 {
		if r.index, err = index.Open(path); err == nil {
			err = r.loadRecords()
		}
		if !errors.Is(err, index.ErrDamaged) {
			break
		}
		if r.index != nil {
			r.index.Close()
		}
		if failed := catalog.SetAside(path, err, r.log); failed != nil {
			return failed
		}
	}
	if errors.Is(err, index.ErrInUse) {
		return fmt.Errorf("folder %s is in use by another resonate: %w", r.root.Name(), err)
	}
	return err
}

// loadRecords loads all records, and repairs the index if needed.
func (r *Replica) loadRecords() error {
	err := r.readIndex()
	if !errors.Is(err, index.ErrDamaged) {
		return err
	}
	cause := err
	flaws, err := r.index.Mend()
	if err != nil {
		return err
	}
	r.log.Error("the index is damaged: unreadable entries are dropped and scanned again; no files are deleted",
		"values", len(flaws), "first", cause)
	r.catalog.Clear()
	return r.readIndex()
}

// readIndex loads the records, and marks those that differ from their entries.
func (r *Replica) readIndex() error {
	return r.index.Load(func(path string, rec index.Record) error {
		r.loadPath(path, rec)
		r.git.Note(path)
		if rec.Entry.Live() && rec.Disk.Kind == rec.Entry.Kind && !r.metadata.Matches(rec.Disk, rec.Entry) {
			r.paths.mark(path, justRecorded)
		}
		return nil
	})
}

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
		r.journal.Add(audit.Record{Kind: audit.Ended})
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
	auditErr := r.journal.Write()
	r.backups.Advance(meta, len(group) > 0)
	var logErr error
	var syncs sync.WaitGroup
	syncs.Go(func() { auditErr = errors.Join(auditErr, r.journal.Sync()) })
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
