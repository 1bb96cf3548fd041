// Package replica keeps one folder in sync with its peers: it scans, publishes and applies. It gathers the facts of a
// path, reconcile.Next decides on a step, and the replica carries it out.
//
// One goroutine, the loop, owns all that is known of the folder, and applies the peers' changes to its files. Programs
// change them at any time, directly or through the mount. Hashing, fetching and writing the index run beside it, and
// hand their results back as functions that the loop runs.
//
// A Replica consists of eleven parts. Each is an unexported type that points only to the parts below it, and whose
// comment says what it owns and may change. The name of a file begins with its part. From the top down:
//
//	inspector   status, why, wait and export
//	lazyFiles   what the mount does with files that are not downloaded
//	receiver    the steps of incoming versions; groups, batches and moves
//	publisher   the steps of local changes; their locks, moves and rebases
//	approvals   which changes are held; approving and reverting them
//	planner     the next step of a path, and its obstacle
//	applier     one plan on disk
//	scanner     events, walks, reads and ignore rules
//	mountView   what the mount is notified of, and waits for
//	backlog     the queues of incoming versions, and the work that is left
//	ledger      the tree, the records, the path table and the problems
//
// Features that need little else have packages beside this one, which never import this one. docs/architecture.md shows
// the way of a change through the parts.
package replica

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	"resonate/internal/control"
	"resonate/internal/engine/device"
	"resonate/internal/engine/disk/recent"
	"resonate/internal/engine/lock/fileapi"
	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/safety/wipeguard"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/locking/lockservice"
	"resonate/merkle"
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

	control.Restorer // the restorer, without its methods for the replica
	*resolver
	files      *fileapi.Server
	undeleter  *wipeguard.Restorer
	withdrawal *wipeguard.Withdrawal // set before the loop ends
	intents    *index.Intents
	watching   sync.WaitGroup
	abandoned  bool // Run returned before the last commit had ended

	// Devices serves the folder over SFTP.
	Devices *device.Server

	// watchersLocks is the lock service, like ledger.locks. It is atomic because the watcher may read it before
	// UseLocks sets it.
	watchersLocks atomic.Pointer[lockservice.Service]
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
	r.loop.Go(func() { r.pruner.Run(r.ctx) })
	r.loop.WakeIn(markerInterval)
	r.loop.Wrap(func(work func()) {
		defer r.root.KeepDirs()() // for one step only: its cause may be that a directory was moved
		work()
		r.passOnFindings()
	})
	// Compute the tree's hashes now, while the peers are being dialed. The first hello needs them.
	r.tree.Root()
	loop.Run(r.loop, r.watcher.Batches(), r.scanner.observe, r.runTurn)
	// The loop has ended. If the reason is that git clean has removed the marker, put that back for the next start.
	cleaned := folder.RestoreCleaned(r.root.Name(), r.o.StateHome)
	r.withdrawDeletions() // this does nothing if the marker is back
	r.loop.End()          // from now on no caller waits for the loop
	if r.readOnly.Len() > 0 && r.checkMarker() {
		r.readOnly.UndoAll()
	}
	r.applier.dropFetched()
	r.splits.Check()
	r.editors.Save()
	r.displaced.Save()
	err := context.Cause(r.ctx)
	if ctx.Err() != nil {
		err = nil
	} else if cleaned {
		err = &stopError{folder.ErrCleaned.Error() + "; the next start continues", folder.ErrCleaned}
	}
	return errors.Join(err, r.end(err == nil))
}

// watch starts the watcher, unless it is already running. The watcher stops with the replica.
func (r *Replica) watch() error {
	if r.watcher != nil {
		return nil
	}
	edits := &recent.Checker{Folder: r.folder, Catalog: r.catalog, Loop: r.loop, Edited: r.markForComparison}
	w, err := watcher.New(watcher.Options{
		Root: r.root.Name(), Skip: folder.IsOurs, Ignore: r.scanner.skipsWatch, Busy: r.busyWriting, Own: r.ownWrites.Has,
		Untouched: r.ownWrites.Untouched, Sentinel: folder.WatchDir, Log: r.log,
		Exact: r.unstorable.ExactNames(), Rest: r.scanner.restFromScans, Moved: r.ownWrites.TakeMoved,
		MovedTrees: r.ctimesShowWrites() && !r.o.Lazy, Wanted: r.sessions.HasReceiver, Recent: edits.Check,
		Ordered: r.sessions.SendsNotices,
		// The next holder of a lock must get the newest save, and only a recall ends the pause for it.
		MayPause: func(path string) bool { return publishlock.WouldBeRecalled(r.watchersLocks.Load(), path) },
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

// smallWriters is the number of workers that write files whose bytes came with their announcements.
const smallWriters = 2
