package replica

import (
	"context"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/editors"
	"resonate/internal/engine/disk/events"
	"resonate/internal/engine/disk/flush"
	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/disk/leakguard"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/disk/postponed"
	"resonate/internal/engine/disk/probe"
	"resonate/internal/engine/disk/reader"
	"resonate/internal/engine/disk/tempfiles"
	"resonate/internal/engine/disk/unstorable"
	"resonate/internal/engine/history"
	"resonate/internal/engine/inspect/report"
	"resonate/internal/engine/lock/fileapi"
	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/lock/readonly"
	"resonate/internal/engine/lock/rollback"
	"resonate/internal/engine/merge/checkpoint"
	"resonate/internal/engine/merge/conflicts"
	"resonate/internal/engine/merge/gitsync"
	"resonate/internal/engine/merge/mergebase"
	"resonate/internal/engine/merge/mergequery"
	"resonate/internal/engine/merge/splitrenames"
	"resonate/internal/engine/mount/closetoopen"
	"resonate/internal/engine/mount/mountlock"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/peers/blockserver"
	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/joining"
	"resonate/internal/engine/peers/moves"
	"resonate/internal/engine/peers/pause"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/peers/synccheck"
	"resonate/internal/engine/peers/unitorder"
	"resonate/internal/engine/safety/backupguard"
	"resonate/internal/engine/safety/burstundo"
	"resonate/internal/engine/safety/capacity"
	"resonate/internal/engine/safety/firstscan"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/safety/recovery"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/safety/triage"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/contents"
	"resonate/internal/engine/state/hardlinks"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/problems"
	"resonate/internal/engine/subset/cache"
	"resonate/internal/engine/subset/pins"
	"resonate/internal/engine/subset/readahead"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
)

// This file builds a Replica. Open works in four phases:
//
//   1. It claims the folder, so that no other daemon uses it, and frees space if the disk is full.
//   2. It creates the parts (assemble) and the features. A feature gets pointers to those that it uses, so the order of
//      creation matters. One that needs a later feature reaches it through a Host or a closure.
//   3. It probes what the file system supports.
//   4. It loads the stored state, and finishes what a crash has interrupted (replica_load.go).
//
// Nothing is scanned or synced until Run.

// Open claims the folder and loads its state. It refuses a folder that another daemon has claimed, that is inside
// another synced one, that cannot be written, or whose marker is gone. The error then names the remedy.
func Open(o Options) (*Replica, error) {
	if o.Witness {
		o.Mode = Send
	}
	if o.BootID == "" {
		o.BootID = recovery.BootID()
	}
	p, err := folder.Claim(o.folder())
	if err != nil {
		return nil, err
	}
	h, err := historydir.Open(p, o.Log)
	if err != nil {
		p.Close()
		return nil, err
	}
	if o.guest = isGuest(p); o.guest {
		o.Mode = Receive
	}
	r := assemble(&ledger{o: o, log: o.Log, folder: p, history: h, root: p.Root, rules: p.Rules, self: p.Marker.Node, started: time.Now()})
	r.ctx, r.stop = context.WithCancelCause(context.Background())
	r.loop = loop.New(r.ctx) // from here on, deferred work is scheduled on the loop
	r.pruner = history.NewPruner(p, h, history.Bounds{Age: o.HistoryAge, Size: o.HistorySize, Reserve: o.DiskReserve}, o.Log)
	r.pruner.MakeRoomToStart(r.ctx)
	r.initState()
	r.reservations = diskspace.New(p.Root)
	r.reservations.MakeRoom = func(size int64, cause error) bool { return r.MakeRoom(r.ctx, size, cause) }
	r.backlog.transfers = transfer.NewReceiver(diskspace.NewContext(r.ctx, r.reservations), transfer.Options{
		Folder: p, History: h, Post: r.loop.Post, Leave: func(temp string, cause error) { r.temps.Retry(temp, "", cause) },
		Blocks: func(path string) (merkle.BlockList, error) { return r.index.Blocks(path) },
	})
	r.initSessions()
	r.initWipeGuard()
	r.sent = &burstundo.Worker{List: burstundo.Load(p.State), Loop: r.loop, Log: r.log, Restore: r.undoBurst}
	r.syncCheck = synccheck.New(r.loop, r.sessions, syncCheckHost{r.inspector})
	r.fullCopies = report.FullCopies{Loop: r.loop, Peers: r.peers, Ask: r.hasFullCopy}
	r.publishLocks = publishlock.New(publishlock.Options{
		Self: r.self, Started: r.started, ReadOnly: o.Partition == ReadOnly, Site: o.Site, TwoWay: o.Mode == Both,
		Catalog: r.catalog, Barriers: r.barriers, Loop: r.loop, Sessions: r.sessions, Problems: r.problems,
		Host: publishLocksHost{r.publisher}, Log: r.log,
	})
	r.resolver = conflicts.New(conflicts.Config{
		Folder: p, Catalog: r.catalog, Loop: r.loop, Temps: r.temps, Bases: r.bases, Git: r.git, Lazy: o.Lazy,
		Host: conflictsHost{r}, Lock: r.lockForCommand, Log: r.log,
	})
	r.conflicts = r.resolver
	r.closeToOpen = closetoopen.New(closetoopen.Config{
		Tree: r.tree, Loop: r.loop, Barriers: r.barriers, Host: closeToOpenHost{r.lazyFiles},
	})
	r.mountLocks = mountlock.New(mountlock.Config{
		Self: r.self, ReadOnly: o.Partition == ReadOnly, Folder: p, Catalog: r.catalog, Loop: r.loop, Sessions: r.sessions,
		Replication: r.replication, Barriers: r.barriers, PublishLocks: r.publishLocks, Events: r.events, Problems: r.problems,
		Host: mountLockHost{r}, Log: r.log,
	})
	r.files = fileapi.New(fileapi.Config{
		Folder: p, Catalog: r.catalog, Loop: r.loop, Temps: r.temps, Sessions: r.sessions, Replication: r.replication,
		Room: r.reservations, Host: fileHost{r}, Writer: fileHost{r}, Log: r.log,
	})
	r.Devices = newDevices(r)
	r.selection = r.newSelection()
	r.splits = splitrenames.New(splitrenames.Config{
		Self: r.self, State: p.State, Notes: r.notes.Notes, Members: r.members, Catalog: r.catalog, Loop: r.loop, Log: r.log,
		ReceiveOnly: o.Mode == Receive,
	})
	r.backlog.unlockedMoves.Own = r.notes.Own
	r.pause = pause.Switch{State: p.State, Name: r.Label, Loop: r.loop, Journal: r.audit, Log: r.log, Resumed: o.Resumed}
	r.scanner.readers = reader.New(p, r.loop, &r.scanner.spans, r.blocks)
	r.reread = reread.Reader{Folder: p, Catalog: r.catalog, Loop: r.loop, Log: r.log}
	r.restorer = &history.Restorer{Folder: p, History: h, Host: historyHost{r}, Log: o.Log, ReceiveOnly: o.Mode == Receive, Begin: o.Restoring}
	r.restorer.Lock, r.restorer.Judge, r.restorer.MakeRoom = r.lockForCommand, newcomerHost{r}.judge, r.MakeRoom
	r.Restorer = r.restorer
	r.initFetcher()
	limits := probe.Run(p, r.temps, r.log)
	r.displaced = inuse.LoadDisplaced(p, o.BootID, limits.HidesOpenFiles, r.log)
	r.history.OnKept = r.displaced.Note
	r.unstorable.SetLimits(limits)
	r.reporter.OpenFilesHidden = limits.HidesOpenFiles && !o.Witness
	r.checkpoints = checkpoint.New(checkpoint.Config{
		Folder: p, Catalog: r.catalog, Loop: r.loop, Members: r.members, Log: r.log,
		Lazy: o.Lazy, SeesOpenFiles: !limits.HidesOpenFiles,
	})
	r.restorer.Modes = &history.Modes{Dir: p.State, Needed: r.unstorable.MayLackModes() || o.Modes != folder.LocalModes{}}
	r.renames.Volume = p.Volume
	r.tick = fsclock.Tick(p.Volume.Tick)
	r.rollback = rollback.New(p, r.catalog, time.Duration(r.tick), r.loop, r.temps, rollbackHost{r}, r.log)
	r.batches = rollback.LoadBatches(p.State, r.rollback.Load(), r.log)
	for _, load := range []func() error{ // each may rely on those before it
		r.mountLocks.Load, sessionHost{r}.loadMembers, r.readOnly.Load, r.openCache,
		func() error { return r.bases.OpenBeside(r.load) }, r.pause.Load, r.selection.Load,
		func() error { return r.newcomer.Load(o.sendsFiles()) }, r.splits.Load, r.upgradeRules,
	} {
		if err := load(); err != nil {
			r.Close()
			return nil, err
		}
	}
	r.review = firstscan.Begin(triage.FilesHere(r.tree, r.rules.Selection()), p, r.catalog, r.loop, reviewHost{r.approvals})
	r.unstorable.Open(r.unclean)
	r.waiting.Load(r.unclean)
	r.editors.Load()
	return r, nil
}

// MakeRoomToStart prunes the history of a folder on a full disk, as Open would, without opening the replica.
func MakeRoomToStart(ctx context.Context, o Options) error {
	p, err := folder.Visit(o.folder())
	if err != nil {
		return err
	}
	defer p.Close()
	h, err := historydir.Open(p, o.Log)
	if err == nil {
		defer h.Close()
		history.NewPruner(p, h, history.Bounds{Reserve: o.DiskReserve}, o.Log).MakeRoomToStart(ctx)
	}
	return err
}

// assemble creates the parts of a replica from the bottom up, and gives each its pointers to the lower ones.
func assemble(ld *ledger) *Replica {
	bl := &backlog{ledger: ld, bundlesIn: make(map[*incoming]bool)}
	bl.withheld = withheldFiles{bl: bl, due: make(map[*incoming]bool)}
	bl.unavailable = unavailableFiles{bl: bl, paused: make(map[*incoming]bool)}
	mv := &mountView{ledger: ld, backlog: bl}
	sc := &scanner{
		ledger: ld, mountView: mv, backlog: bl,
		rescan: make(map[string]bool), scanLane: dirQueue{trigger: changecheck.ByScan}, adoptLane: dirQueue{trigger: changecheck.ByScan},
	}
	ap := &applier{ledger: ld, scanner: sc, mountView: mv, backlog: bl}
	pl := &planner{ledger: ld, applier: ap, mountView: mv, backlog: bl}
	av := &approvals{ledger: ld, planner: pl, applier: ap, scanner: sc, backlog: bl}
	pb := &publisher{ledger: ld, approvals: av, planner: pl, applier: ap, scanner: sc, mountView: mv, backlog: bl}
	rc := &receiver{
		ledger: ld, publisher: pb, approvals: av, planner: pl, applier: ap, scanner: sc, mountView: mv, backlog: bl,
		stagers:     make(chan struct{}, maxStagers),
		inBatches:   make(map[batchID]*inBatch),
		openBatches: make(map[*peer]*inBatch),
		forScripts:  make(map[*fetcher.Want]func(string, error)),
	}
	lz := &lazyFiles{ledger: ld, receiver: rc, publisher: pb, planner: pl, applier: ap, scanner: sc, mountView: mv, backlog: bl}
	ip := &inspector{ledger: ld, lazyFiles: lz, publisher: pb, approvals: av, planner: pl, scanner: sc, backlog: bl}

	// The only calls from a part to a higher one.
	ld.onNewPath = ap.moveJournalsAlong
	ld.onOwnVersion = bl.reviewLost
	sc.onFirstScanListed = av.triageFound

	return &Replica{
		inspector: ip, lazyFiles: lz, receiver: rc, publisher: pb, approvals: av, planner: pl, applier: ap, scanner: sc,
		mountView: mv, backlog: bl, ledger: ld,
	}
}

// initState creates the catalog, and the features that do not depend on the sessions.
func (r *Replica) initState() {
	if r.events = events.New(r.loop); r.endsSoon() {
		r.events.Defer()
	}
	r.problems = problems.New(func(path string, has bool) { r.paths.note(path, troubled, has) }, r.log)
	r.waits = inuse.NewWaits(inUseHost{r.applier}, r.problems)
	r.catalog = catalog.New(catalog.Options{
		Self: r.self, SendOnly: r.o.Mode == Send, Root: r.root, Rules: r.rules, Loop: r.loop, Host: catalogHost{r}, Log: r.log,
		LeftBehind: func(dir string) bool { return r.at(dir).is(keptNonEmpty) }, Changed: r.noteRecord, Lazy: r.o.Lazy,
	})
	r.tree = &r.catalog.Tree
	r.forRules = catalog.ForRules{Catalog: r.catalog}
	r.newcomer = joining.New(joining.Config{
		Self: r.self, State: r.folder.State, Tree: r.tree, Host: newcomerHost{r}, Log: r.log,
		Yields: r.o.yieldsOnJoin(), SendOnly: r.o.Mode == Send,
	})
	r.trash = leakguard.Guard{Rules: r.rules, Catalog: r.catalog, Arriving: func(path string) bool { return r.at(path).is(inbound) }}
	r.unpacking = leakguard.UnpackWaits{Tree: r.tree, Host: unpackingHost{r.scanner}, Loop: r.loop}
	r.waiting = postponed.New(r.folder, r.tree, r.log)
	r.editors = editors.New(editors.Config{
		Self: r.self, Folder: r.folder, Tree: r.tree, Log: r.log, Boot: r.o.BootID, Recorded: r.catalog.CurrentDisk,
	})
	r.scanner.unfinished = unfinishedFiles{Unfinished: inuse.NewUnfinished(r.root), sc: r.scanner, partial: make(map[string]merkle.Hash)}
	r.readOnly = readonly.New(r.folder, r.catalog, r.loop, readOnlyHost{r}, r.log)
	r.temps = tempfiles.New(r.folder, r.history, r.loop, tempsHost{r.applier})
	r.audit = auditlog.New(r.folder, r.catalog, r.loop, r.problems, auditHost{r}, r.log)
	r.guard.Burst = r.o.Burst
	r.capacity = capacity.Load(r.folder.State, r.root)
	r.heldUnits = hold.Units{Folder: r.folder, Tree: r.tree, At: r.paths.heldAt, Any: func() bool { return r.paths.count(onHold) > 0 }}
	needsTexts := r.o.Policy != reconcile.KeepLatest && r.o.Mode == Both // for merges, and to find stale saves
	r.bases = mergebase.New(needsTexts, r.folder, r.history, r.catalog, r.loop, basesHost{r}, r.log)
	r.bases.Urgent = r.endsSoon()
	r.git = gitsync.New(gitsync.Config{
		TwoWay: r.o.Mode == Both, Folder: r.folder, Catalog: r.catalog, Temps: r.temps, Bases: r.bases,
		Host: gitHost{conflictsHost{r}}, Log: r.log,
	})
	r.backlog.inbox = unitorder.NewInbox(r.backlog.askAboutUnit)
	r.backlog.deletionOrder = deletionOrder{bl: r.backlog, queues: make(map[*peer]*peerQueue)}
	r.publisher.outbox = unitorder.NewOutbox(&r.catalog.Tree, unitChanges{r.publisher})
	r.metadata = metadata.Rules{Folder: r.folder, Catalog: r.catalog, Tick: &r.tick, KeepOwner: r.o.KeepOwner}
	r.contents = contents.New(r.catalog, longFile)
	r.links, r.relinked = hardlinks.New(r.catalog), make(map[merkle.Hash]bool)
	r.unstorable = unstorable.New(r.folder, r.catalog, r.temps, r.isOffDisk)
}

// initSessions creates the session manager and the features that are built on it, such as barriers, moves and the block
// server.
func (r *Replica) initSessions() {
	o, notes, due := r.o, new(reconcile.MoveNotes), new(reconcile.MoveNotes)
	r.sessions = session.New(session.Options{
		Context: r.ctx, Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Journal: r.audit, Receiver: r.backlog.transfers,
		Problems: r.problems, Host: sessionHost{r}, Work: sessionHost{r}, Log: r.log, OldLists: &r.oldLists,
		StoredBlocks: func(path string) (merkle.BlockList, error) { return r.index.Blocks(path) },
		SendOnly:     o.Mode == Send, ReceiveOnly: o.Mode == Receive, Witness: o.Witness, Lazy: o.Lazy, Guest: o.guest,
		Site: o.Site, Version: o.Version, Met: o.Met, MembersChanged: sessionHost{r}.membersChanged, Notes: notes, DueNotes: due,
		Supplies: sessionHost{r}.supplies, Waiting: r.waiting, Metered: o.Metered,
	})
	r.peers, r.members, r.lazy = r.sessions.Peers(), r.sessions.SeenByMembers(), r.sessions.LazyMembers()
	r.barriers = barriers.New(r.self, r.catalog, r.loop, r.peers, barriersHost{r})
	r.notes = moves.New(moves.Config{
		Self: r.self, Notes: notes, Due: due, Catalog: r.catalog, Loop: r.loop, Sessions: r.sessions, Barriers: r.barriers, Waits: r.waits,
		Host: movesHost{r.receiver}, Log: r.log,
	})
	r.audit.Moved = r.notes.Concerns
	r.replication = replication.New(r.self, r.catalog, r.loop, r.sessions, replicationHost{r})
	r.reporter = report.New(r.folder, r.history, r.catalog, r.sessions)
	r.planner.inquiries = mergequery.New(r.self)
	r.blocks = blockserver.New(blockserver.Options{
		Context: r.ctx, Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Sessions: r.sessions, OldLists: &r.oldLists,
		Host: blocksHost{r}, OnePass: r.endsSoon(),
	})
}

// initFetcher creates the table of downloads, and the list of partial downloads that it can resume.
func (r *Replica) initFetcher() {
	r.backlog.parts = transfer.NewParts(r.root, r.temps.RemoveOrRetry)
	r.backlog.fetcher = fetcher.New(fetcher.Config{
		Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Temps: r.temps, Receiver: r.backlog.transfers, Contents: r.contents,
		Unstorable: r.unstorable, Waiting: r.waiting, Parts: r.backlog.parts, History: r.history, Peers: r.peers, Lazy: r.lazy, Room: r.reservations,
	})
}

// openCache loads the list of lost contents, and sets up what a node needs to download files on demand: pins,
// read-ahead and the cache of downloaded files. They exist on every node.
func (r *Replica) openCache() (err error) {
	// Only a node that downloads on demand trims its cache. With a size, the history would list its versions for the
	// cache forever.
	if !r.o.Lazy {
		r.o.CacheSize = 0
	}
	if r.search.lost, err = replication.LoadLost(r.folder.State); err != nil {
		return err
	}
	r.search.previous = previousVersions{known: make(map[string]previous), read: make(map[string]bool)}
	r.pins, err = pins.Load(r.folder.State, r.log)
	r.mountView.ahead.Walker = readahead.New(walkedFolder{r.lazyFiles})
	r.cache = cache.New(cache.Config{
		Lazy: r.o.Lazy, Size: r.o.CacheSize, Root: r.root, Catalog: r.catalog, Loop: r.loop, Replication: r.replication,
		Pins: r.pins, Parts: r.backlog.parts, History: r.pruner, Host: cacheHost{r.lazyFiles}, Log: r.log,
	})
	return err
}

// newFlusher returns what flushes incoming files and their intents to disk, or nil if the folder is in memory.
func (r *Replica) newFlusher() *flush.Flusher {
	if r.root.InMemory() {
		return nil
	}
	return flush.New(flush.Options{
		Disk: r.root, Log: r.intents, Go: r.loop.Go, Post: r.loop.Post,
		Failed: func() {
			r.rereads.unsynced = true
			r.catalog.CommitSoon()
		},
	})
}

func (r *Replica) newPlacer() *placer.Placer {
	return placer.New(placer.Config{
		Folder: r.folder, History: r.history, Catalog: r.catalog, Intents: r.intents, Temps: r.temps, Metadata: &r.metadata,
		Tick: &r.tick, Log: r.log,
	})
}

func (r *Replica) newBackupGuard(meta index.Meta) *backupguard.Guard {
	return backupguard.New(backupguard.Config{
		SendOnly: r.o.Mode == Send, Lazy: r.o.Lazy,
		Folder: r.folder, Index: r.index, Catalog: r.catalog, Sessions: r.sessions, LostVersions: r.lostVersions, Log: r.log,
		Idle: func() bool { return r.paths.count(onHold) == 0 && !r.backlog.busy(scanning|unsent) },
	}, meta)
}
