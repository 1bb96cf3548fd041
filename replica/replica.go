// Package replica keeps one folder in sync with its peers: it scans, publishes and applies. It gathers the facts of a
// path (facts.go), reconcile.Next decides on a step, and the replica carries it out: publish_flush.go for local
// changes, receive_advance.go for peers' versions.
//
// One goroutine, the loop, owns all that is known of the folder: the tree, a record for each path, and a pathState for
// each path at which something is under way. It alone changes the folder's files. Hashing, fetching and writing the
// index run beside it, and hand their results back as functions that the loop runs.
//
// The loop is package internal/core/state/loop, and the tree and the records are package internal/core/state/catalog.
// Features that need little else have packages beside these, which never import this one. Each declares an interface
// Host for what it needs, and a small type here implements that, such as marksHost. A new feature gets such a package
// too.
//
// The files are named by stage:
//
//	replica*, turn   the loop
//	path*, marks, change, facts, presence, problems, audit, state   what all stages know, report and save
//	scan*      find what has changed on disk
//	publish*   make those changes versions, and announce them
//	receive*   queue the peers' versions, and fetch their contents
//	apply*     put those in place
//	recover*   after a crash, a failed write or a restored backup
//	lock*      the cluster's locks; mount*: those of the mount
//	lazy*      files on demand; selection: only some directories
//	api*       what users and scripts ask for
//
// Each of these rules has one place:
//
//   - How a version is made, with its stamp, its gaps and its way into the tree: publish_version.go.
//   - Which changes are published together, such as a rename over a file: publish_set.go. Their order:
//     publish_order.go. Those of a command under a lock: api_batch.go. A peer applies them as one:
//     receive_batch.go.
//   - A move or a recursive deletion as one message: publish_move.go, publish_remove.go. When a move is published:
//     publish_movewait.go. A file that is saved too: publish_editedmove.go. Whether it was a rename: package
//     renames, which scan_moves.go informs and publish_match.go asks. A missing directory: scan_gonedirs.go.
//   - A new directory as a whole: scan_newdir.go, publish_newdir.go, apply_group_newdir.go; the rest of a large one:
//     receive_further.go. Many changes with one flush: apply_group.go. What forbids such a shortcut: shortcuts.go.
//   - How an edit is read ahead of bulk work: package reader. A small edit of a large file: apply_patch.go.
//   - A new node that has the same files adopts the peer's versions: receive_adopt.go.
//   - What is recorded of a file that was put in place: apply_put.go. When a directory gets its mtime:
//     apply_dirtime.go.
//   - The journals of a replaced database: apply_journal.go. A file that is in use, or only in a cloud: inuse.go.
//     Its waiting version: receive_waiting.go. A save that has not seen a version, or a rename: editors.go.
//   - Shelved entries whose directory is renamed or deleted: publish_shelved.go. A local change in an unselected
//     directory: unselected.go.
//   - Where a content comes from: package fetcher. When it is lost, and what replaces it: receive_lost.go.
//   - When a lazy node takes a version into its tree: receive_supply.go; or shows the previous one: lazy_previous.go.
//   - When an arriving file becomes one that is not downloaded: mount_arriving.go; or is read in parts:
//     lazy_partial.go. Which earlier changes a peer must hear of first: mount_expected.go.
//   - Whether the locks let something be published: lock_admit.go. How a local file becomes a conflict copy outside
//     of a swap: apply_aside.go.
//   - The renames of a lock's holder: lock_own.go. When somebody else's rename is undone: lock_undo.go.
//   - How a caller waits for the changes so far: api_await.go; on a peer's behalf: api_wait_peers.go.
package replica

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/rulefiles"
	"resonate/internal/sys/room"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/editors"
	"resonate/replica/internal/core/disk/events"
	"resonate/replica/internal/core/disk/flush"
	"resonate/replica/internal/core/disk/fsclock"
	"resonate/replica/internal/core/disk/inuse"
	"resonate/replica/internal/core/disk/metadata"
	"resonate/replica/internal/core/disk/probe"
	"resonate/replica/internal/core/disk/reader"
	"resonate/replica/internal/core/disk/shelf"
	"resonate/replica/internal/core/disk/spans"
	"resonate/replica/internal/core/disk/temps"
	"resonate/replica/internal/core/disk/trash"
	"resonate/replica/internal/core/disk/unpacking"
	"resonate/replica/internal/core/disk/waiting"
	"resonate/replica/internal/core/peers/barriers"
	"resonate/replica/internal/core/peers/blockserver"
	"resonate/replica/internal/core/peers/copies"
	"resonate/replica/internal/core/peers/moves"
	"resonate/replica/internal/core/peers/pause"
	"resonate/replica/internal/core/peers/rollcall"
	"resonate/replica/internal/core/peers/session"
	"resonate/replica/internal/core/peers/unitorder"
	"resonate/replica/internal/core/safety/firstscan"
	"resonate/replica/internal/core/safety/hold"
	"resonate/replica/internal/core/safety/oldfolder"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/safety/triage"
	"resonate/replica/internal/core/safety/undelete"
	"resonate/replica/internal/core/state/auditlog"
	"resonate/replica/internal/core/state/boot"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/core/state/contents"
	"resonate/replica/internal/core/state/hardlinks"
	"resonate/replica/internal/core/state/lineage"
	"resonate/replica/internal/core/state/loop"
	"resonate/replica/internal/core/state/problems"
	"resonate/replica/internal/core/state/unshown"
	"resonate/replica/internal/history"
	"resonate/replica/internal/inspect/report"
	"resonate/replica/internal/lock/batches"
	"resonate/replica/internal/lock/documents"
	"resonate/replica/internal/lock/fileapi"
	"resonate/replica/internal/lock/marks"
	"resonate/replica/internal/lock/permits"
	"resonate/replica/internal/lock/rollback"
	"resonate/replica/internal/merge/checkpoint"
	"resonate/replica/internal/merge/conflicts"
	"resonate/replica/internal/merge/gitsync"
	"resonate/replica/internal/merge/inquiry"
	"resonate/replica/internal/merge/mergebase"
	"resonate/replica/internal/merge/splits"
	"resonate/replica/internal/mount/expected"
	"resonate/replica/internal/mount/mountlock"
	"resonate/replica/internal/subset/cache"
	"resonate/replica/internal/subset/pins"
	"resonate/replica/internal/subset/selection"
	"resonate/syncproto/sshconn"
	"resonate/transfer"
	"resonate/watcher"
)

// Options configure a Replica. Dir, StateHome and Log must be set.
type Options struct {
	Dir         string
	Mode        Mode
	Partition   Partition
	Witness     bool             // no user's folder: the node has no files, and Mode is Send
	Policy      reconcile.Policy // what is done about conflicts
	Lazy        bool             // fetch a content only when a program reads it
	Site        string           // changes cross sites through one node of each; "": no site
	CacheSize   int64            // with Lazy: how many bytes of peers' files stay here; 0: any
	KeepOwner   bool             // keep owner and group, setuid and setgid bits, and capabilities; needs root
	Fresh       bool             // forget the sync state, but delete no files
	OnePass     bool             // the node was started for one pass, and ends with it
	LargeMove   func()           // if not nil, it is called before a move that takes much memory; it must not block
	Version     string
	Burst       reconcile.Burst
	HistoryAge  time.Duration // how long displaced files are kept; 0: for ever
	HistorySize int64         // how many bytes of them; 0: any
	DiskReserve int64         // how many bytes of the disk they leave free; 0: they may fill it
	StateHome   string        // $XDG_STATE_HOME
	// $XDG_CONFIG_HOME, or "": resonate's files there are not synced
	ConfigHome string
	RuntimeDir string                                       // $XDG_RUNTIME_DIR, or ""
	Network    func() (listen string, peers []control.Peer) // for the status; nil: none
	// Store, if not nil, describes the encrypted store for the status, or returns nil. It must not block.
	Store func() *control.Store
	// Met, if not nil, runs on its own goroutine for each accepted session. It must return when ctx ends.
	Met func(ctx context.Context, link Link)
	// Resumed, if not nil, is called when a pause has ended. It must not block.
	Resumed func()
	// Reverted, if not nil, is called when held changes are being undone, which may need contents. It must not block.
	Reverted func()
	// Restoring, if set, is called before a restore asks the peers. That calls end when it is over.
	Restoring func(ctx context.Context) (end func())
	// MembersChanged, if not nil, is called by the loop when the set of members has changed. It must not block.
	MembersChanged func()
	Log            *slog.Logger
	Fault          func(beneath.Label) error // for tests: fails a file operation, or ends the process at it
	BootID         string                    // for tests: "" is the kernel's
	NoShortcuts    bool                      // for tests: handle each path by itself
	EndTime        time.Duration             // for tests, which must not outrun a slow disk: 0 is endTime
}

// folder returns the options for package folder.
func (o Options) folder() folder.Options {
	return folder.Options{
		Dir: o.Dir, StateHome: o.StateHome, ConfigHome: o.ConfigHome, RuntimeDir: o.RuntimeDir,
		Fresh: o.Fresh, Witness: o.Witness, KeepOwner: o.KeepOwner, Log: o.Log, Fault: o.Fault,
	}
}

// ErrStopped is wrapped by the error with which Run ends when the folder must not be touched any more.
var ErrStopped = loop.ErrStopped

// A stopError is an ErrStopped with a text of its own.
type stopError struct {
	text  string
	cause error
}

func (e *stopError) Error() string   { return e.text }
func (e *stopError) Unwrap() []error { return []error{ErrStopped, e.cause} }

// A Replica is one folder on one machine. Make it with Open, and Run it once.
type Replica struct {
	o         Options
	log       *slog.Logger
	folder    *folder.Folder
	root      *beneath.Root
	index     *index.Index
	intents   *index.Intents
	flusher   *flush.Flusher // nil: the folder is in memory
	lineage   *lineage.Lineage
	shown     *unshown.Mark
	watcher   *watcher.Watcher // set by watch: only the loop and its workers may use it
	watching  sync.WaitGroup
	events    *events.Source // the watcher, for all other goroutines
	problems  *problems.Set
	waits     *inuse.Waits
	waiting   *waiting.Store
	editors   *editors.List
	transfers *transfer.Receiver
	self      merkle.NodeID
	started   time.Time

	loop *loop.Loop
	ctx  context.Context // ends with Run
	stop context.CancelCauseFunc

	rules       *folder.Rules
	ruleFiles   rulefiles.Rules
	trash       trash.Guard
	unpacking   unpacking.Waits
	ownWrites   folder.OwnWrites
	keeper      *history.Keeper
	restorer    *history.Restorer
	stagers     chan struct{} // a token for each new directory that is being written
	scanTook    atomic.Int64
	firstListed atomic.Int64 // when the first scan began to list, in nanoseconds since 1970
	abandoned   bool         // Run ended before all state was saved

	// The features that have packages of their own. Each says which of its methods only the loop may call.
	barriers   *barriers.Set
	rollcall   *rollcall.Caller
	fullCopies report.FullCopies
	bases      *mergebase.Keeper
	blocks     *blockserver.Server
	inquiries  *inquiry.Sessions
	copies     *copies.Tracker
	mountLocks *mountlock.Manager
	expected   *expected.Table
	files      *fileapi.Server
	cache      *cache.Cache
	ahead      readAhead
	pause      pause.Switch
	shelf      *shelf.Shelf
	reporter   *report.Reporter
	links      *hardlinks.Index
	reread     reread.Reader
	batches    *batches.List
	splits     *splits.List
	metadata   metadata.Rules
	audit      *auditlog.Writer
	marks      *marks.Marker
	permits    *permits.Manager
	rollback   *rollback.Undoer
	selection  *selection.Keeper
	sessions   *session.Manager
	notes      *moves.Keeper
	spans      spans.Tracker
	temps      *temps.Manager
	deletions  *undelete.Run
	undeleter  *undelete.Restorer

	git         *gitsync.Guard
	checkpoints *checkpoint.Tracker
	inbox       *unitorder.Inbox
	outbox      *unitorder.Outbox

	own           documents.Own
	unlockedMoves documents.Unlocked
	renamedHere   func(from, to string) // see OnRename

	// The only calls that lead upward.
	onNewPath         func(path string, e *merkle.Entry)
	onOwnVersion      func(newVersion)
	onFirstScanListed func()

	*resolver
	state // owned by the loop
}

// state is owned by the loop: no other goroutine accesses it.
type state struct {
	catalog *catalog.Catalog
	tree    *merkle.Tree // the catalog's
	paths   pathTable    // the paths at which something is under way
	worked  int          // as muchWork counts, since the last rest

	// These belong to sessions.
	peers   map[merkle.NodeID]*peer
	members map[merkle.NodeID]merkle.Vector // what each member says it has seen
	lazy    map[merkle.NodeID]bool          // the members that fetch files on demand

	publishing
	mountState
	applying
	puts openPuts
	fetching
	pins   *pins.Set
	search searchState

	merging           int64                // the sum of the sizes of the texts that are being merged
	relinked          map[merkle.Hash]bool // IDs of hard links of which a name was recorded again since all was at rest
	dirBarrier        deleteBarrier
	locks             *desk.Desk // nil: no change needs a lock
	backups           *oldfolder.Guard
	generationChecked generationCheck
	doubts            doubting
	waiters           int       // callers of Wait
	nextMarker        time.Time // when the marker is checked next
}

// Open claims the folder and loads its state. It refuses a folder that another daemon has claimed, that is inside
// another synced one, that cannot be written, or whose marker is gone. The error then names the remedy.
func Open(o Options) (*Replica, error) {
	if o.Witness {
		o.Mode = Send
	}
	if o.BootID == "" {
		o.BootID = boot.ID()
	}
	p, err := folder.Claim(o.folder())
	if err != nil {
		return nil, err
	}
	r := &Replica{
		o: o, log: o.Log, folder: p, root: p.Root, rules: p.Rules, self: p.Marker.Node, started: time.Now(),
		stagers: make(chan struct{}, maxStagers),
	}
	r.ctx, r.stop = context.WithCancelCause(context.Background())
	r.loop = loop.New(r.ctx) // from here on, deferred work is scheduled on the loop
	r.onNewPath, r.onOwnVersion, r.onFirstScanListed = r.moveJournalsAlong, r.reviewLost, r.triageFound
	r.initState()
	r.room = room.New(p.Root)
	r.transfers = transfer.NewReceiver(room.NewContext(r.ctx, r.room), transfer.Options{
		Folder: p, Post: r.loop.Post, Leave: func(temp string, cause error) { r.temps.Retry(temp, "", cause) },
		Blocks: func(path string) (merkle.BlockList, error) { return r.index.Blocks(path) },
	})
	r.initSessions()
	r.initUndelete()
	r.barriers = barriers.New(r.self, r.catalog, r.loop, r.peers, barriersHost{r})
	r.rollcall = rollcall.New(r.loop, r.sessions, rollcallHost{r})
	r.fullCopies = report.FullCopies{Loop: r.loop, Peers: r.peers, Ask: r.hasFullCopy}
	r.permits = permits.New(permits.Options{
		Self: r.self, Started: r.started, ReadOnly: o.Partition == ReadOnly, Site: o.Site, TwoWay: o.Mode == Both,
		Catalog: r.catalog, Barriers: r.barriers, Loop: r.loop, Sessions: r.sessions, Problems: r.problems,
		Host: permitsHost{r}, Log: r.log,
	})
	r.resolver = conflicts.New(conflicts.Config{
		Folder: p, Catalog: r.catalog, Loop: r.loop, Temps: r.temps, Bases: r.bases, Git: r.git, Lazy: o.Lazy,
		Host: conflictsHost{r}, Log: r.log,
	})
	r.expected = r.newExpected()
	r.mountLocks = mountlock.New(mountlock.Config{
		Self: r.self, ReadOnly: o.Partition == ReadOnly, Folder: p, Catalog: r.catalog, Loop: r.loop, Sessions: r.sessions,
		Copies: r.copies, Barriers: r.barriers, Permits: r.permits, Events: r.events, Problems: r.problems,
		Host: mountLockHost{r}, Log: r.log,
	})
	r.files = fileapi.New(fileapi.Config{
		Folder: p, Catalog: r.catalog, Loop: r.loop, Temps: r.temps, Sessions: r.sessions, Copies: r.copies,
		Host: fileHost{r}, Writer: fileHost{r}, Log: r.log,
	})
	r.selection = r.newSelection()
	r.splits = splits.New(splits.Config{
		Self: r.self, State: p.State, Notes: r.notes.Notes, Members: r.members, Catalog: r.catalog, Loop: r.loop, Log: r.log,
		ReceiveOnly: o.Mode == Receive,
	})
	r.unlockedMoves.Own = r.notes.Own
	r.pause = pause.Switch{State: p.State, Name: r.Name, Loop: r.loop, Journal: r.audit, Log: r.log, Resumed: o.Resumed}
	r.readers = reader.New(p, r.loop, &r.spans, r.blocks)
	r.reread = reread.Reader{Folder: p, Catalog: r.catalog, Loop: r.loop, Log: r.log}
	r.keeper = history.NewKeeper(p, history.Bounds{Age: o.HistoryAge, Size: o.HistorySize, Reserve: o.DiskReserve}, o.Log)
	r.restorer = &history.Restorer{Folder: p, Host: historyHost{r}, Log: o.Log, ReceiveOnly: o.Mode == Receive, Begin: o.Restoring}
	r.initFetcher()
	limits := probe.Run(p, r.temps, r.log)
	r.shelf.SetLimits(limits)
	r.reporter.OpenFilesHidden = limits.HidesOpenFiles && !o.Witness
	r.checkpoints = checkpoint.New(checkpoint.Config{
		Folder: p, Catalog: r.catalog, Loop: r.loop, Members: r.members, Log: r.log,
		Lazy: o.Lazy, SeesOpenFiles: !limits.HidesOpenFiles,
	})
	r.restorer.Modes = &history.Modes{Dir: p.State, Needed: r.shelf.MayLackModes()}
	r.renames.Volume = p.Volume
	r.tick = fsclock.Tick(p.Volume.Tick)
	r.rollback = rollback.New(p, r.catalog, time.Duration(r.tick), r.loop, r.temps, rollbackHost{r}, r.log)
	r.batches = batches.Load(p.State, r.rollback.Load(), r.log)
	err = errors.Join(r.mountLocks.Load(), r.sessions.LoadMembers(), r.marks.Load(), r.openCache(), r.bases.OpenBeside(r.load), r.pause.Load(),
		r.selection.Load())
	if err == nil { // these need the tree
		err = errors.Join(r.splits.Load(), r.notes.ImportLogs(p.State, r.index))
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	r.review = firstscan.Begin(triage.FilesHere(r.tree, r.rules.Selection()), p, r.catalog, r.loop, reviewHost{r})
	r.shelf.Open(r.unclean)
	r.waiting.Load(r.unclean)
	r.editors.Load()
	return r, nil
}

// initState makes the catalog, the features and the empty tables of the loop's state.
func (r *Replica) initState() {
	r.events = events.New(r.loop)
	r.problems = problems.New(func(path string, has bool) { r.paths.note(path, troubled, has) }, r.log)
	r.waits = inuse.NewWaits(inUseHost{r}, r.problems)
	r.catalog = catalog.New(catalog.Options{
		Self: r.self, SendOnly: r.o.Mode == Send, Root: r.root, Rules: r.rules, Loop: r.loop, Host: catalogHost{r}, Log: r.log,
		LeftBehind: func(dir string) bool { return r.at(dir).is(leftBehind) }, Changed: r.noteRecord, Lazy: r.o.Lazy,
	})
	r.tree = &r.catalog.Tree
	r.ruleFiles = rulefiles.Of(r.rules)
	r.trash = trash.Guard{Rules: r.rules, Catalog: r.catalog, Arriving: func(path string) bool { return r.at(path).is(inbound) }}
	r.unpacking = unpacking.Waits{Tree: r.tree, Applies: r.ruleFiles.IncludesGit}
	r.waiting = waiting.New(r.folder, r.tree, r.log)
	r.editors = editors.New(editors.Config{Self: r.self, Folder: r.folder, Tree: r.tree, Log: r.log})
	r.marks = marks.New(r.folder, r.catalog, r.loop, marksHost{r}, r.log)
	r.temps = temps.New(r.folder, r.loop, tempsHost{r})
	r.audit = auditlog.New(r.folder, r.catalog, r.loop, r.problems, auditHost{r}, r.log)
	r.rescan = make(map[string]bool)
	r.guard.Burst = r.o.Burst
	r.scanLane.scan, r.adoptLane.scan = true, true
	r.heldUnits = hold.Units{Folder: r.folder, Tree: r.tree, At: r.heldAt, Any: func() bool { return r.paths.count(onHold) > 0 }}
	merges := r.o.Policy == reconcile.KeepMerged && r.o.Mode == Both
	r.bases = mergebase.New(merges, r.folder, r.catalog, r.loop, basesHost{r}, r.log)
	r.bases.Hurried = r.endsSoon()
	r.git = gitsync.New(gitsync.Config{
		TwoWay: r.o.Mode == Both, Folder: r.folder, Catalog: r.catalog, Temps: r.temps, Bases: r.bases,
		Host: gitHost{conflictsHost{r}}, Log: r.log,
	})
	r.inbox, r.outbox = unitorder.NewInbox(r.askAboutUnit), unitorder.NewOutbox(&r.catalog.Tree, unitChanges{r})
	r.inBatches, r.openBatches = make(map[batchID]*inBatch), make(map[*peer]*inBatch)
	r.bundlesIn = make(map[*incoming]bool)
	r.metadata = metadata.Rules{Folder: r.folder, Catalog: r.catalog, Tick: &r.tick, KeepOwner: r.o.KeepOwner}
	r.contents = contents.New(r.catalog, longFile)
	r.links, r.relinked = hardlinks.New(r.catalog), make(map[merkle.Hash]bool)
	r.shelf = shelf.New(r.folder, r.catalog, r.temps, r.isOffDisk)
}

// Identity returns the node's key.
func (r *Replica) Identity() *sshconn.Identity { return r.folder.Identity }

// Node returns the node's ID.
func (r *Replica) Node() merkle.NodeID { return r.self }

// State returns the directory of the node's state.
func (r *Replica) State() string { return r.folder.State }

// SocketPath returns where this daemon is to listen for commands.
func (r *Replica) SocketPath() string { return r.folder.SocketPath() }

// Run keeps the folder in sync until ctx ends (nil), the folder must no longer be touched (an error that wraps
// ErrStopped), or the disk fails. It waits for all its goroutines; sessions handed to Serve end with it.
func (r *Replica) Run(ctx context.Context) error {
	defer r.stop(nil)
	defer context.AfterFunc(ctx, func() { r.stop(context.Cause(ctx)) })()
	defer r.Close()
	defer r.loop.End()
	if err := r.folder.NoteSocket(); err != nil {
		return err
	}
	if err := r.watch(); err != nil {
		return err
	}
	r.events.Start(r.watcher)
	r.readers.Start()
	for range smallWriters {
		r.loop.Go(r.transfers.WriteSmall)
	}
	r.startScan("", true)
	r.loop.Go(func() { r.keeper.Run(r.ctx) })
	r.loop.WakeIn(markerInterval)
	r.loop.AfterEach(r.passOnFindings)
	r.tree.Root() // for the first hello, while the peers are dialled
	loop.Run(r.loop, r.watcher.Batches(), r.observe, r.turn)
	r.withdrawDeletions()
	r.loop.End() // from now on no caller waits for the loop
	if r.marks.Len() > 0 && r.checkMarker() {
		r.marks.UndoAll()
	}
	r.dropFetched()
	r.splits.Check()
	r.editors.Save(r.catalog.CurrentDisk)
	err := context.Cause(r.ctx)
	if ctx.Err() != nil {
		err = nil
	}
	return errors.Join(err, r.end(err == nil))
}

// watch starts the watcher, unless that is running. It ends when the folder is released.
func (r *Replica) watch() error {
	if r.watcher != nil {
		return nil
	}
	w, err := watcher.New(watcher.Options{
		Root: r.root.Name(), Skip: folder.IsOurs, Ignore: r.skipsWatch, Busy: r.busyWriting, Own: r.ownWrites.Has,
		Untouched: r.ownWrites.Untouched, Sentinel: folder.WatchDir, Log: r.log,
		Exact: r.shelf.ExactNames(), Rest: r.restFromScans, Moved: r.ownWrites.TakeMoved,
		MovedTrees: r.ctimesShowWrites() && !r.o.Lazy, Wanted: r.sessions.HasReceiver,
	})
	if err != nil {
		return err
	}
	r.watcher = w
	r.watching.Go(func() {
		if err := w.Run(r.ctx); err != nil && r.ctx.Err() == nil {
			r.stop(&stopError{fmt.Sprintf("watch %s: %v", r.root.Name(), err), err})
		}
	})
	return nil
}

// A Mode says which way changes go between this node and its peers.
type Mode int

// The modes.
const (
	Both    Mode = iota
	Send         // local changes are published; peers' changes are not applied
	Receive      // peers' changes are applied; local ones are held (publish_held.go)
)

var modes = []string{"both", "send", "receive"}

// String returns m as a flag value.
func (m Mode) String() string { return modes[m] }

// MarshalText implements encoding.TextMarshaler.
func (m Mode) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *Mode) UnmarshalText(text []byte) error {
	i := slices.Index(modes, string(text))
	if i < 0 {
		return errors.New("want both, send or receive")
	}
	*m = Mode(i)
	return nil
}

// A Partition says what a node does with local changes while it is cut off from a majority, and gets no locks.
type Partition int

// The values of Partition.
const (
	Writable Partition = iota // they are published, and reconciled with other nodes' changes later
	ReadOnly                  // they wait
)

var partitions = []string{"writable", "readonly"}

// String returns p as a flag value.
func (p Partition) String() string { return partitions[p] }

// MarshalText implements encoding.TextMarshaler.
func (p Partition) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (p *Partition) UnmarshalText(text []byte) error {
	i := slices.Index(partitions, string(text))
	if i < 0 {
		return errors.New("want writable or readonly")
	}
	*p = Partition(i)
	return nil
}
