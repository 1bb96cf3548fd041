package replica

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"resonate/internal/engine/safety/ctimecheck"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder/index"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/pkg/fs/private"
)

// load opens the index and the intents, and restores the state from them.
func (r *Replica) load() error {
	if err := r.openIndex(); err != nil {
		return err
	}
	meta := r.index.Meta()
	r.catalog.UseIndex(r.index, r.folder.State, meta.Boot == r.o.BootID)
	for _, k := range meta.Members {
		if !r.Members().Forgotten(members.ID(k.Node)) { // since it was written
			r.members[k.Node] = k.Seen
		}
		r.catalog.NoteStamps(k.Seen)
	}
	r.catalog.NoteStamps(nil) // the records may know higher ones of this node's own
	r.bases.SetKnownToPeers()
	r.scanner.interrupted = !meta.Clean
	r.unclean = lostversions.Unclean(meta, r.o.BootID)
	r.uncleanBoot = meta.Boot
	if r.unclean {
		r.catalog.Stamps.AbovePowerLoss()
	}
	r.reread.Begin(meta, r.unclean)
	r.metadata.Begin(meta)
	r.lostVersions = lostversions.New(r.self, r.root, r.log, meta.Crash)
	r.backups = r.newBackupGuard(meta)
	r.ctimeCheck = ctimecheck.Guard{
		Lstat: r.root.Lstat, Recorded: r.catalog.CurrentDisk, Crash: r.lostVersions.Saved, Scanned: meta.Scanned,
		Trusted: func() bool { return r.ctimesShowWrites() && !r.folder.Portable },
	}
	if meta.Crash != nil { // the last run may have issued no stamp, and new versions must not fall into their own gap
		r.catalog.Stamps.Above(meta.Crash.Floor)
	}
	// Earlier releases stored all that they found after a crash as suspect, and it is judged again.
	if (r.unclean || meta.Written == 0 && r.reread.Len(reread.FailedSync) > 0) && r.folder.Marker.Folder.Shared {
		r.catalog.Stamps.Above(r.catalog.Stamps.Floor)
		r.lostVersions.Crashed(meta, r.catalog.Stamps.Last())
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
	r.audit.Open(r.o.Version)
	r.notes.Load()
	noted := r.tree.Below(reconcile.NotesDir).Tombstones
	if err := r.recoverFrom(left); err != nil {
		return err
	}
	if r.o.guest {
		disown(r)
	}
	r.withdrawer.load(r.ledger)
	r.loadPuts()
	r.sessions.Loaded()
	r.reread.Load()
	if err := r.backups.Detect(meta, r.unclean, func() *index.Meta { return r.meta(false) }); err != nil {
		return err
	}
	r.catalog.DropTombstones(r.catalog.Horizon())
	r.approvals.measureBursts()
	if len(left) > 0 || r.tree.Below(reconcile.NotesDir).Tombstones != noted {
		r.notes.Load()
	}
	r.applier.findLeft()
	if len(left) > 0 || len(r.links.Synced) > 0 { // readIndex knows neither what was recovered nor which names are one file
		r.receiver.findMetadataDiffs(r.tree.Paths(), time.Now())
	}
	r.receiver.scheduleRepairs(time.Now())
	return nil
}

// openIndex opens the index and loads the records. It repairs a damaged index: the scan and the peers supply what is
// lost. If nothing of it can be read, it sets the index aside.
func (r *Replica) openIndex() (err error) {
	path := r.folder.IndexPath()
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
	if r.index.Meta().Clean { // else the changes of the recovery would be reported like a user's
		_ = r.watch() // it walks the folder meanwhile; after an error, Run tries again
	}
	err := r.readIndex()
	if !errors.Is(err, index.ErrDamaged) {
		return err
	}
	cause := err
	flaws, err := r.index.Repair()
	if err != nil {
		return err
	}
	r.log.Error("the index is damaged: unreadable entries are dropped and scanned again; no files are deleted",
		"values", len(flaws), "first", cause)
	r.catalog.Clear()
	return r.readIndex()
}

// readIndex migrates the state, loads the records, and marks those that differ from their entries.
func (r *Replica) readIndex() error {
	if err := r.folder.Migrate(r.index); err != nil {
		return err
	}
	if r.folder.Marker.Folder.Shared {
		r.metadata.Unindexed = time.Now().UnixNano() // until a record is found
	}
	return r.index.Load(func(path string, rec index.Record) error {
		r.metadata.Unindexed = 0
		r.loadPath(path, rec)
		r.git.Note(path)
		if rec.Entry.Live() && rec.Disk.Kind == rec.Entry.Kind && !r.metadata.Matches(rec.Disk, rec.Entry) {
			r.paths.mark(path, justRecorded)
		}
		return nil
	})
}

// loadPuts finds the unanswered puts that are in the folder.
func (r *Replica) loadPuts() {
	r.publisher.puts.notes = r.files.Unanswered(func(path, content string) {
		if e := r.tree.Get(path); e.Live() && e.Version.Author == r.self && e.Content.String() == content {
			r.paths.setPut(path, e)
		}
	})
}
