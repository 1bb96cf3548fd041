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

// This file loads the state that the last run has left: the index, and the intents of the changes that it did not
// finish. Open calls it before the loop runs. replica_open.go describes the whole start.

// load restores the replica's state. It reads the index, finds out how the last run ended, finishes that run's
// interrupted changes from their intents, and checks whether the folder was restored from a backup.
func (r *Replica) load() error {
	if err := r.openIndex(); err != nil {
		return err
	}
	meta := r.index.Meta()
	r.catalog.UseIndex(r.index, r.folder.State, meta.Boot == r.o.BootID)
	for _, k := range meta.Members {
		// The member may have been forgotten since the index was written.
		if !r.Members().Forgotten(members.ID(k.Node)) {
			r.members[k.Node] = k.Seen
		}
		r.catalog.NoteStamps(k.Seen)
	}
	// The records may contain higher stamps of this node than the members' vectors do.
	r.catalog.NoteStamps(nil)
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
	// A recovery from an earlier crash is still open. The last run may have issued no stamp, and new stamps must stay
	// above the range of those that may be lost.
	if meta.Crash != nil {
		r.catalog.Stamps.Above(meta.Crash.Floor)
	}
	// After a power loss, the peers may have versions of this node that it has lost, so lostVersions begins a recovery.
	// It also does so for an index of an earlier release that has files marked as suspect, or damaged. Those releases
	// marked everything that they found after a crash as suspect, and it has to be judged again.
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
	// The index is marked as not clean before anything changes, so that the next start notices a crash.
	if err := r.index.Commit(nil, r.meta(false)); err != nil {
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
	// readIndex could check neither the recovered paths nor the hard links, so all paths are checked again.
	if len(left) > 0 || len(r.links.Synced) > 0 {
		r.receiver.findMetadataDiffs(r.tree.Paths(), time.Now())
	}
	r.receiver.scheduleRepairs(time.Now())
	return nil
}

// openIndex opens the index and loads the records. If the index is damaged beyond repair, it sets the file aside and
// starts with an empty one. The scan and the peers then supply what was lost.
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

// loadRecords loads all records. If some are unreadable, it drops those from the index and loads the rest.
func (r *Replica) loadRecords() error {
	// The watcher starts early, so that it walks the folder while the index is read. It must not if a recovery may
	// follow, because it would report the recovery's changes like a user's.
	if r.index.Meta().Clean {
		_ = r.watch() // After an error, Run tries again.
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

// readIndex migrates state of older releases, and loads the records into the catalog. It marks the paths whose metadata
// differ from their entries for repair (receive_repair.go).
func (r *Replica) readIndex() error {
	if err := r.folder.Migrate(r.index); err != nil {
		return err
	}
	if r.folder.Marker.Folder.Shared {
		// Unindexed stays set only if the index turns out to be empty, which means that it was lost.
		r.metadata.Unindexed = time.Now().UnixNano()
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

// loadPuts finds the files that the last run wrote for a script, but ended before it could answer. It marks those whose
// content is in the tree as unansweredPut. publish_putrecovery.go handles them.
func (r *Replica) loadPuts() {
	r.publisher.puts.notes = r.files.Unanswered(func(path, content string) {
		if e := r.tree.Get(path); e.Live() && e.Version.Author == r.self && e.Content.String() == content {
			r.paths.setPut(path, e)
		}
	})
}
