package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/reread"
)

// This file has the last stage of a wait (api_await.go): peers have the changes, and confirm that this
// node has theirs.

// deliveryInterval is how often an idle loop checks for a waiter whether they have.
const deliveryInterval = 20 * time.Millisecond

// Wait implements control.Daemon.
func (r *Replica) Wait(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path})
}

// WaitSent is Wait for a caller that asks the peers about their side itself.
func (r *Replica) WaitSent(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path, oneWay: true, scanned: r.endsSoon()})
}

// WaitConnected is Wait for a caller that has another place for the changes: no peer needs to be connected.
func (r *Replica) WaitConnected(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path, alone: true})
}

// WaitMajority implements control.Daemon.
func (r *Replica) WaitMajority(ctx context.Context, path string) error {
	asking, cancel := context.WithCancel(ctx)
	defer cancel()
	hasStore := r.o.Store != nil && r.o.Store() != nil // which may be the only other member
	return r.wait(ctx, &waiter{path: path, majority: r.copies.Poll(asking, path), alone: hasStore})
}

// wait returns when the changes at and below w.path are delivered. If ctx ends first, the error says what is missing.
func (r *Replica) wait(ctx context.Context, w *waiter) error {
	w.covers, w.upTo = folder.Below(w.path), stageDelivered
	switch err := r.awaitWith(ctx, w); {
	case err == nil:
		r.mountLocks.Settle(ctx)
		return nil
	case errors.Is(err, ErrStopped), err == w.why:
		return err
	default:
		return errors.Join(w.why, waitEnded(ctx, err))
	}
}

func waitEnded(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return control.ErrTimeout
	}
	return err
}

// unsettledFor returns why the folder may have changes for a waiter that are not published, or nil.
func (r *Replica) unsettledFor(w *waiter) error {
	switch {
	case !w.scanned && r.scanIsDue():
		return errComparing
	case w.path == "" && r.reread.Len(reread.Boot) > 0:
		return fmt.Errorf("the machine was not shut down cleanly: files are being read again, %d are left", r.reread.Len(reread.Boot))
	case r.busyAt(unsent|reconcile.Settling, w.covers):
		return r.whyUnsent(w.covers)
	case r.uncertain():
		return errors.New("a disk write failed: recently written files are being read again")
	case r.busyAt(reconcile.Holding, w.covers):
		return errors.New("changes are held: resonate held approve, or resonate held revert")
	}
	return nil
}

// awaitsPublishing reports whether the changes of a waiter are not known to be published. They include the repairs of
// git repositories that this node makes during the wait.
func (r *Replica) awaitsPublishing(w *waiter) bool {
	return w.since.IsZero() || slices.ContainsFunc(r.git.RepairedSince(w.since), w.covers)
}

// undelivered returns why the changes of a waiter have not reached stageDelivered, or nil.
func (r *Replica) undelivered(w *waiter) error {
	if r.awaitsPublishing(w) {
		if err := r.unsettledFor(w); err != nil {
			return err
		}
		w.since = time.Now()
		w.call.End()
		if w.majority != nil {
			w.call = r.rollcall.ForAnswer(w.path)
		} else {
			w.call = r.rollcall.ForChanges(w.path)
		}
		for _, p := range r.peers {
			r.sessions.FlushHeld(p)
			r.sessions.Pump(p)
		}
	}
	switch {
	case w.alone:
	case len(r.peers) == 0 && (len(r.members) > 0 || r.expectsPeers()):
		return errors.New("no peer is connected")
	case len(r.peers) > 0 && !r.sessions.AnyAccepts():
		return errors.New("no connected peer accepts changes: all are send-only")
	}
	if err := r.lostAt(w.covers); err != nil {
		return err
	}
	if err := r.blockedAt(w.path); err != nil {
		return fmt.Errorf("sync is blocked: %w", err)
	}
	if w.majority != nil {
		return r.copies.LackingCopies(w.path, w.since, w.lacks)
	}
	err := r.copies.Lacking(w.path, w.since)
	for _, p := range r.copies.InUseAtPeers() {
		if err != nil && w.covers(p.Path) {
			return fmt.Errorf("%w: %s: %s", err, p.Path, p.Cause)
		}
	}
	if w.oneWay {
		return err
	}
	return cmp.Or(err, w.call.Missing(), r.undownloaded(w.covers))
}

// undownloaded returns an error if a covered path is in the tree and belongs on this disk, but has not arrived, as
// after a pin. No peer knows of such a download.
func (r *Replica) undownloaded(covers func(string) bool) error {
	for path, p := range r.paths.with(inbound) {
		if in := p.first(); in.own && covers(path) && !r.isOnlyDemanded(in) {
			return fmt.Errorf("%s is not downloaded yet", path)
		}
	}
	return nil
}

// lacks returns why a node does not count for a majority, or "". p is nil for this node.
func (w *waiter) lacks(p *peer) string {
	why := w.majority.Lacks(p)
	if p == nil {
		return why
	}
	if err := w.call.MissingFrom(p); err != nil {
		return cmp.Or(why, err.Error())
	}
	return why
}

// whyUnsent returns why the covered changes are not sent yet. It names one, preferably one with a problem.
func (r *Replica) whyUnsent(covers func(string) bool) error {
	for path, p := range r.paths.with(troubled) {
		if p.is(changedHere|beingRead) && covers(path) {
			return fmt.Errorf("%s: %s", path, r.problems.First(path).Cause)
		}
	}
	for p := range r.pending(unsent|reconcile.Settling, covers) {
		s := r.next(p.path, time.Now())
		if s.For == reconcile.ForCommand {
			return fmt.Errorf("%s was changed by a command under a lock: its changes are sent when it exits", p.path)
		}
		return fmt.Errorf("%s: %v", p.path, s)
	}
	return errUnsent
}
