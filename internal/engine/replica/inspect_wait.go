package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file has the last stage of a wait, which inspect_await.go describes as a whole. A change is delivered when the
// peers have acknowledged it. By default each peer must also confirm that this node has the peer's own changes.

// deliveryInterval is how often an idle loop checks whether the peers have a waiter's changes.
const deliveryInterval = 20 * time.Millisecond

var errRemoved = errors.New("this machine was removed from the folder; to join again, run on another machine: resonate invite")

// A PeerSet says which peers must have the changes before a wait ends.
type PeerSet int

const (
	// ConnectedPeers are all connected peers, which also confirm that this node has their changes. If the folder has
	// other members, at least one must be connected.
	ConnectedPeers PeerSet = iota
	// ConnectedPeersIfAny is like ConnectedPeers, but no peer needs to be connected. It suits a caller that has another
	// place for the changes, such as a store.
	ConnectedPeersIfAny
	// ConnectedPeersOneWay is like ConnectedPeers, but the peers are not asked for their changes. It suits a caller
	// that asks them itself.
	ConnectedPeersOneWay
	// Majority is more than half of the folder's nodes, including this one.
	Majority
)

// WaitFor returns when a set of peers has the changes that were made at and below path before the call. If ctx ends
// first, the error says what is missing.
func (ip *inspector) WaitFor(ctx context.Context, path string, peers PeerSet) error {
	w := waiter{path: path, sends: true}
	switch peers {
	case ConnectedPeersOneWay:
		w.oneWay, w.scanned = true, ip.endsSoon()
		return ip.wait(ctx, &w)
	case Majority:
		asking, cancel := context.WithCancel(ctx)
		defer cancel()
		w.majority = ip.replication.Poll(asking, path)
		w.alone = ip.o.Store != nil && ip.o.Store() != nil // The store may be the only other member.
		return ip.wait(ctx, &w)
	}
	w.alone = peers == ConnectedPeersIfAny
	return ip.waitForUnit(ctx, w)
}

// Wait implements control.Daemon.
func (ip *inspector) Wait(ctx context.Context, path string) error {
	return ip.WaitFor(ctx, path, ConnectedPeers)
}

// WaitMajority implements control.Daemon.
func (ip *inspector) WaitMajority(ctx context.Context, path string) error {
	return ip.WaitFor(ctx, path, Majority)
}

// SendDelayed sends the changes that are being delayed on purpose to the connected peers: those of busy files, and new
// files that wait for an ignore file. The daemon calls it before it stops. If there are none, it returns at once,
// unless all is set: then it waits for all other changes too.
func (ip *inspector) SendDelayed(ctx context.Context, all bool) error {
	pausing := len(ip.events.Pausing()) > 0
	_ = ip.events.Sync(ctx) // if it fails, the next start sends what was not seen
	delayed, err := loop.Call(ctx, ip.loop, func() (bool, error) {
		return ip.unpacking.Prioritize("", time.Now()), nil
	})
	if err != nil || !delayed && !pausing && !all {
		return err
	}
	return ip.wait(ctx, &waiter{oneWay: true, alone: true, scanned: true})
}

// wait returns when the changes at and below w.path are delivered. If ctx ends first, the error says what is missing.
func (ip *inspector) wait(ctx context.Context, w *waiter) error {
	w.covers, w.upTo = folder.Below(w.path), stageDelivered
	switch err := ip.awaitWith(ctx, w); {
	case err == nil:
		ip.mountLocks.Settle(ctx)
		return nil
	case errors.Is(err, ErrStopped), err == w.why:
		return err
	default:
		return errors.Join(ip.withWait(ctx, w), waitEnded(ctx, err))
	}
}

// withWait returns the reason for a waiter's timeout. If an incoming version is waiting at one of the waiter's paths,
// here or at a peer, it adds what that version waits for. The reason for an unpublished local change is already
// complete.
func (ip *inspector) withWait(ctx context.Context, w *waiter) error {
	if w.why == nil || w.since.IsZero() {
		return w.why
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), explainTimeout)
	defer cancel()
	waits, _ := loop.Call(ctx, ip.loop, func() ([]control.Wait, error) { return ip.waitsAt(w.covers), nil })
	if i := slices.IndexFunc(waits, func(w control.Wait) bool { return w.Incoming }); i >= 0 {
		return fmt.Errorf("%w: %v", w.why, waits[i])
	}
	return w.why
}

// explainTimeout limits how long it may take to find the reason why a wait has timed out. It is short because the
// caller's deadline has already passed.
const explainTimeout = 250 * time.Millisecond

// waitForUnit is like wait, but for an SQLite database it also waits for the journals, which may hold the last commits.
// It then waits for the database again, because a checkpoint may have moved those commits into it meanwhile.
func (ip *inspector) waitForUnit(ctx context.Context, w waiter) error {
	waitAt := func(path string) error {
		one := w
		one.path = path
		return ip.wait(ctx, &one)
	}
	if err := waitAt(w.path); err != nil || w.path == "" || !appfiles.IsDatabase(ip.root.OpenFile)(w.path) {
		return err
	}
	for _, path := range append(appfiles.Journals(w.path), w.path) {
		if err := waitAt(path); err != nil {
			return err
		}
	}
	return nil
}

func waitEnded(ctx context.Context, err error) error {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return control.ErrTimeout
	}
	return err
}

// unsettledFor returns why a change at the waiter's paths may still be unpublished, or nil if all are published.
func (ip *inspector) unsettledFor(w *waiter) error {
	if !w.scanned && ip.scanner.scanIsDue() {
		return errComparing
	}
	ip.unpacking.Prioritize(w.path, time.Now())
	switch {
	case w.path == "" && ip.reread.Len(reread.Boot) > 0:
		return fmt.Errorf("the machine was not shut down cleanly: files are being read again, %d are left", ip.reread.Len(reread.Boot))
	case ip.backlog.busyAt(unsent|reconcile.Settling, w.covers):
		return ip.whyUnsent(w.covers)
	case ip.uncertain():
		return errors.New("a disk write failed: recently written files are being read again")
	case ip.backlog.busyAt(reconcile.Holding, w.covers):
		return errors.New("changes are held: resonate held approve, or resonate held revert")
	}
	return nil
}

// awaitsPublishing reports whether the changes of a waiter are not known to be published. They include the repairs of
// git repositories that this node makes during the wait.
func (ip *inspector) awaitsPublishing(w *waiter) bool {
	return w.since.IsZero() || slices.ContainsFunc(ip.git.RepairedSince(w.since), w.covers)
}

// undelivered returns why the changes of a waiter have not reached stageDelivered, or nil.
func (ip *inspector) undelivered(w *waiter) error {
	if ip.awaitsPublishing(w) {
		if err := ip.unsettledFor(w); err != nil {
			return err
		}
		w.since = time.Now()
		w.call.End()
		if w.majority != nil {
			w.call = ip.syncCheck.ForAnswer(w.path)
		} else {
			w.call = ip.syncCheck.ForChanges(w.path)
		}
		for _, p := range ip.peers {
			ip.sessions.FlushHeld(p)
			ip.sessions.Pump(p)
		}
	}
	switch {
	case w.alone:
	case len(ip.peers) == 0 && (len(ip.members) > 0 || ip.expectsPeers()):
		if ip.wasRemoved() {
			return errRemoved
		}
		text := "no peer is connected"
		refusals := ip.sessions.Outdated.Refusals()
		for _, id := range merkle.SortedNodes(refusals) {
			text += "; " + refusals[id]
		}
		return errors.New(text)
	case len(ip.peers) > 0 && !ip.sessions.AnyAccepts():
		return errors.New("no connected peer accepts changes: all are send-only")
	}
	if err := ip.backlog.lostAt(w.covers); err != nil {
		return err
	}
	if err := ip.blockedAt(w.path); err != nil {
		return fmt.Errorf("sync is blocked: %w", err)
	}
	if w.majority != nil {
		return ip.replication.LackingCopies(w.path, w.since, w.lacks)
	}
	err := ip.replication.Lacking(w.path, w.since)
	for _, p := range ip.replication.InUseAtPeers() {
		if err != nil && w.covers(p.Path) {
			return fmt.Errorf("%w: %s: %s", err, p.Path, p.Cause)
		}
	}
	if w.oneWay {
		return err
	}
	if err = cmp.Or(err, w.call.Missing()); err != nil { // Missing also asks the peers
		return err
	}
	return ip.undownloaded(w.covers)
}

// undownloaded returns an error if a path that covers selects is in the tree and belongs on this disk, but has not
// arrived, as after a user has pinned it. No peer knows that this download is due.
func (ip *inspector) undownloaded(covers func(string) bool) error {
	for path, p := range ip.paths.with(inbound) {
		if in := p.first(); in.own && covers(path) && !ip.backlog.isOnlyDemanded(in) {
			return fmt.Errorf("%s is not downloaded yet", path)
		}
	}
	return nil
}

// lacks returns why the peer p does not count toward the majority, or "" if it counts. A nil p stands for this node.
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

// whyUnsent returns why the changes at the paths that covers selects are not sent yet. It names one, preferably one
// with a problem.
func (ip *inspector) whyUnsent(covers func(string) bool) error {
	for path, p := range ip.paths.with(troubled) {
		if p.is(changedHere|beingRead) && covers(path) {
			return fmt.Errorf("%s: %s", path, ip.problems.First(path).Cause)
		}
	}
	for p := range ip.backlog.pending(unsent|reconcile.Settling, covers) {
		s := ip.explain(p.path, time.Now())
		if s.For == reconcile.ForCommand {
			return fmt.Errorf("%s was changed by a command under a lock: its changes are sent when it exits", p.path)
		}
		return fmt.Errorf("%s: %v", p.path, s)
	}
	return errUnsent
}
