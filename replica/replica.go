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
	"sync"
	"sync/atomic"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/rulefiles"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/editors"
	"resonate/replica/internal/core/disk/events"
	"resonate/replica/internal/core/disk/flush"
	"resonate/replica/internal/core/disk/inuse"
	"resonate/replica/internal/core/disk/metadata"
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
	"resonate/replica/internal/core/safety/oldfolder"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/safety/undelete"
	"resonate/replica/internal/core/state/auditlog"
	"resonate/replica/internal/core/state/catalog"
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

// ErrStopped is wrapped by the error with which Run ends when the folder must not be touched any more.
var ErrStopped = loop.ErrStopped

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
