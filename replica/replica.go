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
// Host for what it needs, and a small type here implements that, such as readOnlyHost. A new feature gets such a
// package too.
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
	"sync"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/replica/internal/core/safety/undelete"
	"resonate/replica/internal/core/state/loop"
	"resonate/replica/internal/core/state/unshown"
	"resonate/replica/internal/lock/fileapi"
	"resonate/syncproto/sshconn"
	"resonate/watcher"
)

// ErrStopped is wrapped by the error with which Run ends when the folder must not be touched any more.
var ErrStopped = loop.ErrStopped

// A Replica is one folder on one machine. Make it with Open, and Run it once.
type Replica struct {
	// The parts, from the top down. Each has pointers only to parts below it. Replica itself opens and closes them,
	// runs the turn, and has the calls that concern several of them.
	*inspector
	*lazyFiles
	receiver  *receiver
	publisher *publisher
	approvals *approvals
	planner   *planner
	applier   *applier
	scanner   *scanner
	mountView *mountView
	backlog   *backlog
	*ledger

	*resolver
	files     *fileapi.Server
	undeleter *undelete.Restorer
	intents   *index.Intents
	shown     *unshown.Limit
	watching  sync.WaitGroup
	abandoned bool // Run ended before all state was saved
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
	r.scanner.readers.Start()
	for range smallWriters {
		r.loop.Go(r.backlog.transfers.WriteSmall)
	}
	r.scanner.startScan("", true)
	r.loop.Go(func() { r.keeper.Run(r.ctx) })
	r.loop.WakeIn(markerInterval)
	r.loop.AfterEach(r.passOnFindings)
	r.tree.Root() // for the first hello, while the peers are dialled
	loop.Run(r.loop, r.watcher.Batches(), r.scanner.observe, r.turn)
	r.withdrawDeletions()
	r.loop.End() // from now on no caller waits for the loop
	if r.readOnly.Len() > 0 && r.checkMarker() {
		r.readOnly.UndoAll()
	}
	r.applier.dropFetched()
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
		Root: r.root.Name(), Skip: folder.IsOurs, Ignore: r.scanner.skipsWatch, Busy: r.busyWriting, Own: r.ownWrites.Has,
		Untouched: r.ownWrites.Untouched, Sentinel: folder.WatchDir, Log: r.log,
		Exact: r.shelf.ExactNames(), Rest: r.scanner.restFromScans, Moved: r.ownWrites.TakeMoved,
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
