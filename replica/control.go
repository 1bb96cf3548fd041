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
	"resonate/replica/internal/loop"
	"resonate/replica/internal/progress"
	"resonate/replica/internal/report"
)

var _ control.Daemon = (*Replica)(nil)

// Status implements control.Daemon.
func (r *Replica) Status(ctx context.Context) (s control.Status, err error) {
	if r.o.Network != nil {
		s.Listen, s.Peers = r.o.Network()
	}
	s.Version, s.Started, s.Mode, s.History = r.o.Version, r.started, r.o.Mode.String(), r.keeper.Size()
	if r.o.Witness {
		s.Mode = "witness"
	}
	err = r.loop.Do(ctx, func() { r.status(&s) })
	return s, err
}

func (r *Replica) status(s *control.Status) {
	s.Locks, s.Paused, s.Held, s.Recovered = r.permits.Warning(), r.pause.Status(), r.heldList(), r.crash.Notices()
	s.Progress, s.OnDemand = r.progress(), r.onDemand()
	s.Problems = make([]control.Problem, 0, r.paths.count(troubled)+r.paths.count(partlyRefused))
	for _, path := range r.paths.sorted(troubled) {
		s.Problems = append(s.Problems, *r.at(path).problem)
	}
	for _, path := range r.paths.sorted(partlyRefused) {
		s.Problems = append(s.Problems, *r.at(path).refusal)
	}
	r.reporter.Complete(s, report.Work{
		Blocked: blockedAt(r, ""), Watcher: r.watcher.Status(), ToReceive: r.toReceive, Scanned: r.scanned,
		Holding: r.busy(reconcile.Holding), Moving: r.busy(flowing | comparing), Stuck: r.stuck(), Withheld: r.busy(reconcile.Withheld),
		Syncing: r.uncertain() || r.reread.Len() > 0 || r.busy(unsettled|reconcile.AnyWork&^reconcile.Withheld),
	})
}

// stuck tells whether work is left between this node and its peers, and none of it can be done now. Then each incoming
// version has a reported problem, and each outgoing path is ignored here, so that peers must get it from others.
func (r *Replica) stuck() bool {
	if r.busy(reconcile.Hashing | reconcile.Publishing | reconcile.Settling | reconcile.Expected | comparing) {
		return false
	}
	left := r.paths.count(inbound)
	for _, p := range r.peers {
		if left += p.Unacked(); p.Queued() > 0 || !p.AllUnacked(r.ignoresKnown) {
			return false
		}
	}
	return left > 0
}

// toReceive counts what is still to be received from a peer.
func (r *Replica) toReceive(p *peer) (receive control.Work) {
	for _, queue := range r.paths.queues() {
		for _, in := range queue {
			if slices.Contains(in.from, p) {
				receive.Files++
				receive.Bytes += in.theirs.Size
			}
			if b := in.bundle; b != nil && slices.Contains(b.from, p) {
				receive.Files += len(b.files)
				receive.Bytes += b.files.Bytes()
			}
		}
	}
	return receive
}

// progress describes long work, or returns nil if there is none.
func (r *Replica) progress() *control.Progress {
	now := time.Now()
	awaited := func(path string) bool { return r.sessions.Awaits(path) || r.at(path).is(unpublished) }
	sending := progress.Sending(r.sessions.Progress(), r.blocks.Underway(now, awaited), now)
	if !r.scanned || r.filesUnread() >= progress.LongFiles && sending == nil {
		return progress.Scan(r.tree.Root(), r.filesUnread())
	}
	return cmp.Or(r.received.Report(r.arrived(), now), sending, r.reread.Report(now))
}

// arrived counts what has been received of the files that are not in place yet.
func (r *Replica) arrived() (p progress.Partial) {
	for s := range r.unrest(arriving, nil) {
		for _, in := range s.incoming {
			switch {
			case in.temp != "":
				p.Add(in.theirs.Size, in.theirs.Size)
			case in.fetching && in.job.IsLong():
				p.Add(in.job.There())
			}
		}
	}
	for _, s := range r.paths.with(beingPrefetched) {
		if p.Offered(s.prefetch.Entry, s.prefetch.since, s.is(inbound)); !s.is(inbound) {
			p.Add(s.prefetch.There())
		}
	}
	return p
}

// A waiter waits for all connected peers to have something.
type waiter struct {
	path   string
	most   bool      // more than half of the nodes are enough
	looked bool      // the disk was looked at for it
	since  time.Time // when all that it waits for had been published here; zero: not yet
}

// Wait implements control.Daemon.
func (r *Replica) Wait(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path})
}

// WaitMajority implements control.Daemon.
func (r *Replica) WaitMajority(ctx context.Context, path string) error {
	return r.wait(ctx, &waiter{path: path, most: true})
}

func (r *Replica) wait(ctx context.Context, w *waiter) error {
	if err := r.mountLocks.FlushWatcher(ctx); err != nil {
		return waitEnded(ctx, err)
	}
	if err := r.loop.Do(ctx, func() {
		r.waiters++
		r.lookFor(w)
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

// missingFor tells what a waiter still waits for; nil: nothing.
func (r *Replica) missingFor(w *waiter) error {
	covers := folder.Below(w.path)
	switch {
	case !r.scanned:
		return errors.New("the folder is still being scanned")
	case !w.since.IsZero():
	case !w.looked && (r.scans > 0 || len(r.rescan) > 0):
		return errors.New("the folder is still being compared with the index")
	case w.path == "" && r.reread.Len() > 0:
		return fmt.Errorf("the machine was not shut down cleanly: files are being read again, %d are left", r.reread.Len())
	case r.busyAt(unsent|reconcile.Settling, covers):
		return r.keptHere(covers)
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
	return r.delivery.Lacking(w.path, w.since, w.most)
}

// keptHere tells why changes that covers is true of are not sent yet. It names one, preferably one with a problem.
func (r *Replica) keptHere(covers func(string) bool) error {
	for path, p := range r.paths.with(troubled) {
		if p.is(changedHere|beingRead) && covers(path) {
			return fmt.Errorf("%s: %s", path, p.problem.Cause)
		}
	}
	for p := range r.unrest(unsent|reconcile.Settling, covers) {
		s := r.next(p.path, time.Now())
		if s.For == reconcile.ForCommand {
			return fmt.Errorf("%s was changed by a command under a lock: its changes are sent when it exits", p.path)
		}
		return fmt.Errorf("%s: %v", p.path, s)
	}
	return nil
}

func anyKey[K comparable, V any](m map[K]V, covers func(K) bool) bool {
	for path := range m {
		if covers(path) {
			return true
		}
	}
	return false
}

// expectsPeers tells whether the user has named any.
func (r *Replica) expectsPeers() bool {
	if r.o.Network == nil {
		return false
	}
	_, peers := r.o.Network()
	return len(peers) > 0
}

// Held implements control.Daemon.
func (r *Replica) Held(ctx context.Context) (out []control.Held, err error) {
	err = r.loop.Do(ctx, func() { out = r.heldList() })
	return out, err
}

// Approve implements control.Daemon.
func (r *Replica) Approve(ctx context.Context, paths []string) (n int, err error) {
	return loop.Call(ctx, r.loop, func() (int, error) { return r.approve(paths) })
}

// Revert implements control.Daemon.
func (r *Replica) Revert(ctx context.Context, paths []string) (n int, err error) {
	err = r.loop.Do(ctx, func() { n = r.revert(paths) })
	return n, err
}
