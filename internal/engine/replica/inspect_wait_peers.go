package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/network/members"
	"resonate/internal/reconcile"
	"resonate/syncproto"
)

// This file answers a peer that runs a wait. The peer asks whether it has all changes of this node, and this node
// confirms that once it has published them and the peer has acknowledged them. Package synccheck has the messages.

// A syncCheckHost implements synccheck.Host.
type syncCheckHost struct{ ip *inspector }

func (h syncCheckHost) Send(to *peer, m syncproto.Message) { h.ip.sessions.Send(to, m) }

func (h syncCheckHost) NewBarrierID() uint64 { return h.ip.barriers.NewID() }

// writerTimeout is how long a peer's wait is delayed by files that programs are writing here.
const writerTimeout = 500 * time.Millisecond

// AwaitTaken returns nil when p has the changes that were made here at and below path. It skips changes that wait for a
// command or for the holder of a lock, because that holder may be the very user who is waiting at p.
func (h syncCheckHost) AwaitTaken(ctx context.Context, p *peer, path string) error {
	ip := h.ip
	// A node that runs a single pass does not watch the folder, and its scan may be old.
	ip.events.Watch()
	ip.flushEvents(ctx)
	if ctx.Err() != nil {
		return errScanning
	}
	ip.displaced.CheckAll()
	w := &waiter{covers: folder.Below(path), upTo: stageRead, path: path, why: errUnread}
	_ = ip.loop.AwaitEvery(ctx, deliveryInterval, func() bool {
		// Nothing is queued for a disconnected peer, so it would wrongly seem to have everything.
		if !ip.isConnected(p) {
			w.why = errors.New("the connection is lost")
			return true
		}
		if leftOut := ip.replication.LeftOutAt(p); leftOut != nil {
			w.covers = func(at string) bool { return folder.Below(path)(at) && !leftOut(at) }
		}
		if w.why = ip.needsUser(p, path); w.why != nil {
			return true
		}
		w.why = cmp.Or(h.untaken(w, p), h.unappliedRules(w, p), ip.undownloaded(w.covers))
		return w.why == nil
	})
	return w.why
}

// unappliedRules returns an error while an ignore file from p, at one of the waiter's paths, is not applied yet. Its
// rules may add files that this node has to download.
func (h syncCheckHost) unappliedRules(w *waiter, p *peer) error {
	for path, at := range h.ip.paths.with(inbound) {
		if _, affects := h.ip.rules.DependOn(path); affects && slices.Contains(at.first().from, p) && w.covers(path) {
			return fmt.Errorf("%s is not downloaded yet", path)
		}
	}
	return nil
}

// needsUser returns an error if a problem or a held change on this node keeps the paths at and below at from being in
// sync with p. The error is worded for p's user. Paths that p ignores or has not selected do not count.
func (ip *inspector) needsUser(p *peer, at string) error {
	leftOut, below := ip.replication.LeftOutAt(p), folder.Below(at)
	counts := func(path string) bool { return leftOut == nil || !leftOut(path) }
	if err := ip.firstBlocked(func(path string) bool { return ip.blocksSync(path, at) && counts(path) }); err != nil {
		return fmt.Errorf("sync is blocked there: %w", err)
	}
	if !ip.backlog.busyAt(reconcile.Holding, func(path string) bool { return below(path) && counts(path) }) {
		return nil
	}
	if self, _ := ip.Members().Member(members.ID(ip.self)); self.Disposable {
		return errors.New("changes are held there (see: resonate held)")
	}
	return errors.New("changes are held there (run there: resonate held)")
}

// isLocking reports whether a covered change is waiting for a lock that has no known holder. Such a request is about to
// be granted or to time out, for example after the peer has slept, so the change is worth waiting for.
func (h syncCheckHost) isLocking(w *waiter) bool {
	locks := h.ip.publishLocks
	for p := range h.ip.backlog.pending(reconcile.Withheld, w.covers) {
		if locks.Awaited(p.path) != 0 && !locks.AwaitsHolder(p.path) && !locks.IsParked(p.path) {
			return true
		}
	}
	return false
}

// untaken returns why p does not have the changes at the waiter's paths yet, or nil.
func (h syncCheckHost) untaken(w *waiter, p *peer) error {
	ip := h.ip
	if p.SendOnly {
		return nil
	}
	if ip.awaitsPublishing(w) {
		if err := ip.missingFor(w); err != nil {
			return err
		}
		for p := range ip.backlog.pending(reconcile.Publishing|reconcile.Unpacking, w.covers) {
			if s := ip.explain(p.path, time.Now()); s.Do == reconcile.DoWait { // a rule file may yet ignore its name
				return fmt.Errorf("%w: one of them waits there: %v", errUnsent, s.For)
			}
			return errUnsent
		}
		if ip.backlog.busyAt(reconcile.Publishing|reconcile.Unpacking|mergingRefs, w.covers) || h.isLocking(w) {
			return errUnsent
		}
		w.since = time.Now()
		ip.sessions.FlushHeld(p)
		ip.sessions.Pump(p)
	}
	if !ip.replication.HasChanges(p, w.path, w.since) {
		return errors.New("it is still sending its changes")
	}
	return nil
}
