package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/control"
	"resonate/folder"
	"resonate/internal/files/unit"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/peers/copies"
	"resonate/replica/internal/core/peers/progress"
	"resonate/replica/internal/core/safety/reread"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/inspect/report"
)

var _ control.Daemon = (*Replica)(nil)

// fullCopyTime is how long a status waits for peers to say whether they have a full copy.
const fullCopyTime = 500 * time.Millisecond

// Status implements control.Daemon.
func (r *Replica) Status(ctx context.Context) (control.Status, error) {
	s, settled, err := r.statusNow(ctx)
	if err != nil || settled {
		return s, err
	}
	asking, cancel := context.WithTimeout(ctx, fullCopyTime)
	defer cancel()
	_ = r.loop.Await(asking, r.fullCopies.Settled) // a later status shows a late answer
	s, _, err = r.statusNow(ctx)
	return s, err
}

func (r *Replica) hasFullCopy(ctx context.Context, p *peer) (full, answered bool) {
	v := r.copies.Check(ctx, []*peer{p}, "")[0]
	return v.Has == copies.Yes, v.Has != copies.Unknown
}

// statusNow returns the status, and whether it lacks no answer of a peer.
func (r *Replica) statusNow(ctx context.Context) (s control.Status, settled bool, err error) {
	if r.o.Network != nil {
		s.Listen, s.Peers = r.o.Network()
	}
	if r.o.Store != nil {
		s.Store = r.o.Store()
	}
	s.Version, s.Started, s.Mode, s.History = r.o.Version, r.started, r.o.Mode.String(), r.keeper.Size()
	if r.o.Witness {
		s.Mode = "witness"
	}
	err = r.loop.DoFirst(ctx, func() {
		r.status(&s)
		r.fullCopies.Mark(&s)
		settled = r.fullCopies.Settled()
	})
	return s, settled, err
}

func (r *Replica) status(s *control.Status) {
	s.Locks, s.Paused, s.Held, s.Recovered = r.permits.Warning(), r.pause.Status(), r.heldList(), r.lineage.Notices()
	s.Progress, s.Transfers = r.progress()
	s.OnDemand = r.onDemand()
	s.NotStored = r.copies.NotStored(s.Progress != nil || r.catalog.DirtyCount() > muchWork)
	s.Refused = r.paths.count(partlyRefused)
	s.Problems = make([]control.Problem, 0, r.paths.count(troubled)+s.Refused)
	for _, path := range r.paths.sorted(troubled) {
		s.Problems = r.problems.Append(s.Problems, path)
	}
	for i, p := range s.Problems {
		s.Problems[i].NoRoom = r.lacksRoom(p.Path)
	}
	s.NoRoom.Files, s.NoRoom.Bytes = r.missingRoom()
	for _, path := range r.paths.sorted(partlyRefused) {
		s.Problems = append(s.Problems, *r.at(path).refusal)
	}
	r.rollcall.Tend(time.Now()) // after a sleep, this may come before the first turn
	atPeers := r.copies.InUseAtPeers()
	s.Problems = append(s.Problems, atPeers...)
	watching := r.watcher.Status()
	r.reporter.Complete(s, report.Work{
		Blocked: r.blockedAt(""), Watcher: watching, ToReceive: r.toReceive, Scanned: r.catalog.Scanned(),
		Holding: r.busy(reconcile.Holding), Moving: r.busy(flowing | comparing), Withheld: r.busy(reconcile.Withheld),
		Checking: r.rollcall.Checking, Woke: r.rollcall.Woke(), AddReports: r.copies.AddShortfalls, StoresTree: r.copies.StoresTree,
		Stuck:           r.stuck() || len(atPeers) > 0 && r.awaitsOnly(atPeers),
		BlockedOutbound: r.blockedOutbound, Unpublished: func() []string { return r.paths.sorted(unpublished) },
		Local:   r.paths.count(onHold) + r.paths.count(changedHere),
		Unsent:  r.busy(unsent|reconcile.Settling) || watching.Delayed > 0,
		Syncing: r.uncertain() || r.reread.Len(reread.Boot) > 0 || r.busy(unsettled|mergingRefs|reconcile.AnyWork&^reconcile.Withheld),
	})
}

// stuck reports whether work with peers is left and none of it can proceed. Then each incoming version has a reported
// problem, and each outgoing path is ignored here, so that peers must get it from others.
func (r *Replica) stuck() bool {
	if r.busy(reconcile.Hashing | reconcile.Publishing | reconcile.Settling | reconcile.Expected | comparing) {
		return false
	}
	left := r.paths.count(inbound) + r.notes.Due.Len()
	for _, p := range r.peers {
		if left += p.Unacked(); p.Queued() > 0 || !p.AllUnacked(r.catalog.IgnoresKnown) {
			return false
		}
	}
	return left > 0
}

// awaitsOnly reports whether no work is left but the files that are in use at peers, and their renames.
func (r *Replica) awaitsOnly(inUse []control.Problem) bool {
	var renames []string
	for _, p := range inUse {
		for _, n := range r.notes.Notes.From(p.Path) {
			renames = append(renames, n.Path, n.From, n.To)
		}
	}
	inRename := folder.Below(renames...)
	isOther := func(path string) bool {
		return !inRename(path) && !slices.ContainsFunc(inUse, func(p control.Problem) bool {
			return folder.Below(path)(p.Path) || slices.Contains(unit.Companions(p.Path), path)
		})
	}
	owes := func(id merkle.NodeID) bool { return r.sessions.OwesAt(r.peers[id], isOther) }
	return !r.busy(flowing|comparing) && !anyKey(r.peers, owes)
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

// progress describes long work, or returns nil if there is none. It also names some files on their way.
func (r *Replica) progress() (_ *control.Progress, names progress.Names) {
	now := time.Now()
	awaited := func(path string) bool { return r.sessions.Awaits(path) || r.at(path).is(unpublished) }
	peers, large := r.sessions.Progress(), r.blocks.Underway(now, awaited)
	sending := progress.Sending(peers, large, now)
	if !r.catalog.Scanned() || r.filesUnread() >= progress.LongFiles && sending == nil {
		return progress.Scan(r.tree.Root(), r.filesUnread()), nil
	}
	arrived := r.arrived()
	receiving := r.received.Report(arrived, now)
	if receiving != nil {
		names = arrived.Fetching
	}
	names.AddSent(peers, large, now)
	return cmp.Or(receiving, sending, r.reread.Report(now)), names
}

// arrived counts what has been received of the files that are not in place yet.
func (r *Replica) arrived() (p progress.Partial) {
	for s := range r.pending(arriving, nil) {
		for _, in := range s.incoming {
			switch {
			case in.content.Ready():
				p.Add(in.theirs.Size, in.theirs.Size)
			case in.underWay() && in.want.Job().IsLong():
				p.AddJob(in.path, in.theirs.Size, in.want.Job())
			case in.underWay() && in.bundle != nil:
				p.AddBundle(in.path, in.bundle.files)
			case in.underWay() && in.theirs.Kind == merkle.File:
				p.Fetching.Add(control.Transfer{Path: in.path, Size: in.theirs.Size})
			}
		}
	}
	for _, j := range r.fetcher.Prefetches() {
		announced := r.at(j.Path).is(inbound)
		p.Offered(j.Entry, j.Since, announced)
		if !announced {
			p.AddJob(j.Path, j.Entry.Size, j.Job)
		}
	}
	return p
}

// Why implements control.Daemon.
func (r *Replica) Why(ctx context.Context, path string) (control.Why, error) {
	w, ask, err := r.explain(ctx, path)
	if err != nil {
		return w, err
	}
	if v := r.copies.CheckSelf(ctx, path); v.Has == copies.No {
		w.NotStored = v.Cause
	}
	for i, v := range r.copies.Check(ctx, ask, path) {
		at := slices.IndexFunc(w.Peers, func(h control.PeerHas) bool { return h.ID == ask[i].ID.String() })
		w.Peers[at].Has, w.Peers[at].Cause = v.Has, v.Cause
	}
	return w, nil
}

// WhyLocal implements control.LocalExplainer.
func (r *Replica) WhyLocal(ctx context.Context, path string) (control.Why, error) {
	w, _, err := r.explain(ctx, path)
	return w, err
}

// explain returns what this node knows of a path, and the peers that may store it.
func (r *Replica) explain(ctx context.Context, path string) (w control.Why, ask []*peer, err error) {
	if path == "" {
		return w, nil, fmt.Errorf("want a path inside the folder: %w", control.ErrBadArgument)
	}
	if err := catalog.CheckPath(path); err != nil {
		return w, nil, err
	}
	if err := r.loop.Do(ctx, func() { w, ask = r.reporter.Why(path, r.stateAt(path)) }); err != nil {
		return w, nil, err
	}
	err = r.reporter.CountKept(&w)
	return w, ask, err
}

// stateAt gathers the work in progress at a path.
func (r *Replica) stateAt(path string) *report.PathState {
	p := r.at(path)
	next, text := r.explainNext(path, time.Now())
	s := &report.PathState{
		Next: text, Problem: r.problems.First(path), Scanned: r.catalog.Scanned(), Unpublished: p.is(unpublished), Unsent: next.Left&unsent != 0,
		Arriving: next.Left&arriving != 0, DeletePending: p.is(deletePending),
	}
	if r.isShelved(path) {
		s.Shelved = r.shelf.Explain(path)
	}
	if p.held != nil {
		item := r.describe(p.held)
		s.Held = &item
	}
	add := func(in *incoming, waits string) {
		s.Incoming = append(s.Incoming, report.Incoming{Entry: in.theirs, From: in.from, Since: in.came, Waits: waits})
	}
	if in := r.carrier(path); in != nil {
		add(in.bundle.version(path), "it arrives with its directory")
	}
	for i, in := range p.incoming {
		switch {
		case i > 0:
			add(in, "an earlier version of the same path is applied first")
		case s.Unsent:
			add(in, "a local change is sent first")
		default:
			add(in, s.Next)
		}
	}
	return s
}
