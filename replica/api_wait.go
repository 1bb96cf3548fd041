package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/reconcile"
	"resonate/replica/internal/copies"
)

// A waiter is a call that waits until the connected peers have a path.
type waiter struct {
	path     string
	majority *copies.Poll // if not nil, it waits until more than half of the nodes store the path instead
	scanned  bool         // the path was compared with the disk
	since    time.Time    // when all its changes were published here; zero: not yet
}

// Wait implements control.Daemon.
func (r *Replica) Wait(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path})
}

// WaitMajority implements control.Daemon.
func (r *Replica) WaitMajority(ctx context.Context, path string) error {
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	return r.wait(ctx, &waiter{path: path, majority: r.copies.Poll(asking, path)})
}

func (r *Replica) wait(ctx context.Context, w *waiter) error {
	if err := r.mountLocks.FlushWatcher(ctx); err != nil {
		return waitEnded(ctx, err)
	}
	if err := r.loop.Do(ctx, func() {
		r.waiters++
		r.scanForWaiter(w)
	}); err != nil {
		return waitEnded(ctx, err)
	}
	defer r.loop.Post(func() { r.waiters-- })
	var why error
	err := r.loop.AwaitEvery(ctx, 20*time.Millisecond, func() bool {
		if r.pause.On() {
			why = r.pause.Err()
			return true
		}
		why = r.missingFor(w)
		return why == nil
	})
	switch {
	case errors.Is(err, ErrStopped):
		return err
	case err != nil:
		return errors.Join(why, waitEnded(ctx, err))
	case why == nil:
		r.mountLocks.Settle(ctx)
	}
	return why
}

func waitEnded(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return control.ErrTimeout
	}
	return err
}

// missingFor returns what a waiter still waits for, or nil.
func (r *Replica) missingFor(w *waiter) error {
	covers := folder.Below(w.path)
	switch {
	case !r.scanned:
		return errors.New("the folder is still being scanned")
	case !w.since.IsZero():
	case !w.scanned && (r.scans > 0 || len(r.rescan) > 0):
		return errors.New("the folder is still being compared with the index")
	case w.path == "" && r.reread.Len() > 0:
		return fmt.Errorf("the machine was not shut down cleanly: files are being read again, %d are left", r.reread.Len())
	case r.busyAt(unsent|reconcile.Settling, covers):
		return r.whyUnsent(covers)
	case r.uncertain():
		return errors.New("a disk write failed: recently written files are being read again")
	case r.busyAt(reconcile.Holding, covers):
		return errors.New("changes are held: resonate held approve, or resonate held revert")
	default:
		w.since = time.Now()
		for _, p := range r.peers {
			r.sessions.FlushHeld(p)
			r.sessions.Pump(p)
		}
	}
	switch {
	case len(r.peers) == 0 && (len(r.members) > 0 || r.expectsPeers()):
		return errors.New("no peer is connected")
	case len(r.peers) > 0 && !r.sessions.AnyAccepts():
		return errors.New("no connected peer accepts changes: all are send-only")
	}
	if err := blockedAt(r, w.path); err != nil {
		return fmt.Errorf("sync is blocked: %w", err)
	}
	if w.majority != nil {
		return r.delivery.LackingCopies(w.path, w.since, w.majority.Lacks)
	}
	return r.delivery.Lacking(w.path, w.since)
}

// whyUnsent returns why the covered changes are not sent yet. It names one, preferably one with a problem.
func (r *Replica) whyUnsent(covers func(string) bool) error {
	for path, p := range r.paths.with(troubled) {
		if p.is(changedHere|beingRead) && covers(path) {
			return fmt.Errorf("%s: %s", path, p.problem.Cause)
		}
	}
	for p := range r.pending(unsent|reconcile.Settling, covers) {
		s := r.next(p.path, time.Now())
		if s.For == reconcile.ForCommand {
			return fmt.Errorf("%s was changed by a command under a lock: its changes are sent when it exits", p.path)
		}
		return fmt.Errorf("%s: %v", p.path, s)
	}
	return nil
}

// expectsPeers reports whether the user has configured any peer.
func (r *Replica) expectsPeers() bool {
	if r.o.Network == nil {
		return false
	}
	_, peers := r.o.Network()
	return len(peers) > 0
}
