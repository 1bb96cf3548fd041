package replica

import (
	"context"
	"errors"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/mount/mountlock"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/peers/synccheck"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file lets a caller wait for the changes that were made in the folder before its call. The commands wait, sync
// and lock rely on it, and so does the check that is made before a local copy is freed.
//
// A local change passes four stages: it is found, read, published and delivered. A waiter names the paths that it
// covers and the stage that it needs. The loop checks each waiter at the end of every turn, and records what it still
// lacks, so that a timeout can say why.
//
// A wait must not miss a change that was made before the call. It therefore begins by flushing the watcher's events,
// and a wait for delivery also compares its path with the disk, because writes through a memory map cause no event.
//
// inspect_wait.go has the last stage, and inspect_wait_peers.go the side of the peer that confirms it. The mount's
// fsync has its own wait (package mountlock), because it knows its file and must not wait for a scan.

// A stage says how far a local change has come.
type stage int

const (
	stageFound     stage = iota + 1 // the loop knows of it, by an event, the first scan, or a scan for lost events
	stageRead                       // its content is read
	stagePublished                  // it is in the tree, or held for approval
	stageDelivered                  // it is in the tree, and the peers have it
)

// A waiter waits until the changes at some paths have reached a stage.
type waiter struct {
	covers func(string) bool
	upTo   stage
	except reconcile.Work // only for stagePublished: work that it does not wait for
	// found is true once the loop knows of all changes from before the call.
	found bool
	// why is what the waiter lacked at its last check, or nil.
	why error

	// If sends is set, files that programs still have open for writing are read and sent as they are. A waiter for
	// stageRead always has that done.
	sends bool
	// sent has the open files whose reading this waiter has already requested.
	sent map[string]bool

	// ofPass marks the waiter of a sync pass, which shortens the delay of every new directory.
	ofPass bool

	// Only for stageDelivered.
	path     string
	majority *replication.Poll // if not nil, more than half of the nodes must store the path, instead of the connected peers
	alone    bool              // it is no failure if no peer is connected that accepts changes
	oneWay   bool              // the peers are not asked for their changes
	// call asks the peers to confirm that this node has their changes. It is nil until the waiter's changes are
	// published.
	call    *synccheck.Call
	scanned bool      // the path was compared with the disk
	asked   time.Time // when the wait began
	since   time.Time // when all its changes were published here; zero: not yet
}

func (w *waiter) needsUnfinished() bool { return w.sends || w.upTo == stageRead }

// The reasons that a waiter gives while its changes have not reached their stage.
var (
	errScanning  = errors.New("the folder is still being scanned")
	errComparing = errors.New("the folder is still being compared with the index")
	errUnread    = errors.New("changed files are still being read")
	errUnsent    = errors.New("changes are not sent yet")
)

// await returns when the changes that were made before the call, at the paths that covers selects, have reached the
// stage upTo. It may be called before Run, and waits for it. The loop must not call it.
func (ip *inspector) await(ctx context.Context, covers func(string) bool, upTo stage) error {
	return ip.awaitWith(ctx, &waiter{covers: covers, upTo: upTo})
}

// awaitWith is like await, but the caller supplies the waiter. A waiter that is used again continues from the stage
// that it has reached.
func (ip *inspector) awaitWith(ctx context.Context, w *waiter) error {
	if w.asked = time.Now(); !w.found {
		if err := ip.events.Flush(ctx); err != nil {
			return err
		}
	}
	every := loop.PollInterval
	if w.upTo == stageDelivered {
		if err := ip.loop.Do(ctx, func() { ip.waiters++; ip.scanForWaiter(w) }); err != nil {
			return err
		}
		defer ip.loop.Post(func() { ip.waiters--; w.call.End() })
		every = deliveryInterval
	}
	err := ip.loop.AwaitEvery(ctx, every, func() bool {
		if w.upTo == stageDelivered && ip.pause.On() { // it would wait until the pause ends
			w.why = ip.pause.Err()
			return true
		}
		w.why = ip.missingFor(w)
		return w.why == nil || errors.Is(w.why, control.ErrContentLost)
	})
	if err != nil {
		return err
	}
	return w.why
}

// flushEvents hands the watcher's pending events to the loop. It waits at most writerTimeout for files that are still
// being written, so a program that never closes its file cannot block the caller.
func (ip *inspector) flushEvents(ctx context.Context) {
	flushing, cancel := context.WithTimeout(ctx, writerTimeout)
	defer cancel()
	if ip.events.Flush(flushing) != nil {
		_ = ip.events.Sync(ctx) // on a full disk both fail, and the events still arrive
	}
}

// missingFor returns what a waiter still waits for, or nil.
func (ip *inspector) missingFor(w *waiter) error {
	switch {
	case w.found:
	case !ip.catalog.Scanned():
		return errScanning
	case ip.scanner.eventsMissing():
		return errComparing
	}
	w.found = true
	// A deleted directory is tracked as one change. If the waiter covers only a part of it, it must be split into its
	// paths.
	if w.covers != nil && ip.scanner.expandAll(func(d *goneDir) bool { return !w.covers(d.path) }) {
		return errComparing
	}
	if w.ofPass {
		ip.unpacking.Prioritize("", time.Now())
	}
	if w.needsUnfinished() {
		ip.scanner.unfinished.sendFor(w)
	}
	if w.needsUnfinished() || w.upTo == stagePublished && w.covers != nil {
		ip.scanner.unfinished.prioritizeDeletions(w)
	}
	switch {
	case w.upTo == stageRead && ip.reads(w.covers):
		return errUnread
	case w.upTo == stagePublished && ip.backlog.busyAt(unsent&^w.except, w.covers):
		return errUnsent
	case w.upTo == stageDelivered:
		return ip.undelivered(w)
	}
	return nil
}

// reads reports whether a file that covers selects is being read, or about to be. A file that keeps changing does not
// count.
func (ip *inspector) reads(covers func(string) bool) bool {
	now := time.Now()
	return ip.paths.any(mustScan, covers) || ip.paths.any(beingRead, func(path string) bool {
		p := ip.at(path)
		return !p.hashing.until.After(now) && p.coveredBy(covers)
	})
}

// inScopes returns a function that reports whether a path is in one of scopes.
func inScopes(scopes ...locking.Scope) func(string) bool {
	return func(path string) bool { return mountlock.InScopes(scopes, path) }
}

// AwaitPublished returns when all changes made in scopes so far are published.
func (ip *inspector) AwaitPublished(ctx context.Context, scopes []locking.Scope) error {
	return ip.awaitWith(ctx, &waiter{covers: inScopes(scopes...), upTo: stagePublished, sends: true})
}

// AwaitAllPublished returns when all changes in the folder so far are published. A sync pass calls it. Like the wait
// command, it shortens the delay of new directories.
func (ip *inspector) AwaitAllPublished(ctx context.Context) error {
	return ip.awaitWith(ctx, &waiter{covers: folder.Below(""), upTo: stagePublished, sends: true, ofPass: true})
}

// AwaitOwnChanges returns when the first scan has ended, and the changes so far are in the tree, except those of files
// that are still being written. The parameter most limits how long it waits after the scan.
func (ip *inspector) AwaitOwnChanges(ctx context.Context, most time.Duration) error {
	if err := ip.loop.Await(ctx, ip.catalog.Scanned); err != nil {
		return err
	}
	soon, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	ip.flushEvents(soon)
	_ = ip.awaitWith(soon, &waiter{upTo: stagePublished, except: reconcile.AwaitingReread, found: true})
	return ctx.Err()
}

// AwaitRead returns when all changes that were made in s so far are hashed, which takes long for large files. It fails
// if that takes longer than the sizes of the files explain, which means that a program keeps changing them.
func (ip *inspector) AwaitRead(ctx context.Context, s locking.Scope) error {
	w := &waiter{covers: inScopes(s), upTo: stageFound}
	if err := ip.awaitWith(ctx, w); err != nil {
		return err
	}
	var most time.Duration
	if err := ip.loop.Do(ctx, func() { most = ip.longestRead(w.covers) }); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, most)
	defer cancel()
	w.upTo = stageRead
	return ip.awaitWith(ctx, w)
}

// The slowest reading that AwaitRead allows for.
const (
	slowestByte = 100 * time.Nanosecond // 10 MB/s
	slowestFile = 20 * time.Millisecond
	leastToRead = 5 * time.Second // the time that is allowed however little there is to read
)

// longestRead returns how long it may take to read the files that covers selects, and that are being read now.
func (ip *inspector) longestRead(covers func(string) bool) time.Duration {
	most := leastToRead
	for path, h := range ip.paths.hashings() {
		for _, f := range append(h.unread(), statResult{path, h.info}) {
			if covers(f.path) {
				most += slowestFile + time.Duration(f.info.Size)*slowestByte
			}
		}
	}
	return most
}

// AwaitFound returns when the loop knows of all changes and renames that were made in the folder so far.
func (ip *inspector) AwaitFound(ctx context.Context) error { return ip.await(ctx, nil, stageFound) }

// AwaitWhole implements control.Daemon.
func (ip *inspector) AwaitWhole(ctx context.Context, path string) (state string, err error) {
	if err := catalog.CheckPath(path); err != nil {
		return "", err
	}
	covers := folder.Below(path)
	err = ip.loop.AwaitEvery(ctx, wholeInterval, func() bool {
		if !ip.catalog.Scanned() || anyKey(ip.peers, func(id merkle.NodeID) bool { return ip.peers[id].Comparing() }) || ip.backlog.busyAt(unsent|arriving, covers) {
			return false
		}
		if e := ip.tree.Get(path); e.Live() && !e.IsDir() {
			state = e.ContentHash().String()
		} else if e.Live() || ip.tree.HasLive(path) {
			state = ip.tree.Below(path).Content.String()
		}
		return true
	})
	return state, err
}

// wholeInterval is how often an idle loop checks the condition of AwaitWhole. It is long because that wait may last for
// hours.
const wholeInterval = time.Second

// scanForWaiter compares the waiter's file or directory with the disk, to find changes that have caused no event.
func (ip *inspector) scanForWaiter(w *waiter) {
	covers := folder.Below(w.path)
	ip.displaced.CheckAll()
	for path := range ip.paths.with(openForWriting) {
		if covers(path) {
			ip.scanner.readIfClosed(path)
		}
	}
	for path, p := range ip.paths.with(unsteady) {
		if p.hashing.forPeers && covers(path) {
			ip.scanner.endRest(path)
		}
	}
	if w.path != "" {
		for _, path := range ip.reread.Below(w.path, reread.Boot) {
			ip.scanner.readAheadOfBacklog(path)
		}
		info, err := ip.root.Lstat(w.path)
		if err == nil || folder.Absent(err) { // other errors are reported when they block a change
			ip.scanner.scanPath(w.path, changecheck.ByScan)
		}
		if w.scanned = err != nil || info.Kind != safefs.Dir; w.scanned {
			return
		}
	}
	if w.scanned = w.scanned || ip.scanner.firstListsAfter(w.asked); !w.scanned {
		ip.scanner.startScan(w.path, false) // one queued scan serves all waiters that ask meanwhile
	}
}
