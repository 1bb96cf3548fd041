package replica

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/report"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/engine/peers/replication"
	"resonate/internal/engine/safety/reread"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/engine/state/loop"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file answers the commands status and why. It gathers the replica's state on the loop, and package report turns
// that into a verdict and sentences.

var _ control.Daemon = (*Replica)(nil)

// fullCopyTime is how long a status waits for peers to say whether they have a full copy.
const fullCopyTime = 500 * time.Millisecond

// Status implements control.Daemon.
func (ip *inspector) Status(ctx context.Context) (s control.Status, err error) {
	defer func() { s.History, s.Undecided = ip.pruner.Size(), ip.undecided(&s, true) }()
	s, settled, err := ip.statusNow(ctx)
	if err != nil || settled {
		return s, err
	}
	asking, cancel := context.WithTimeout(ctx, fullCopyTime)
	defer cancel()
	_ = ip.loop.Await(asking, ip.fullCopies.Settled) // a later status shows a late answer
	s, _, err = ip.statusNow(ctx)
	return s, err
}

// BriefStatus is Status for a caller that polls. It leaves out the history, and waits for no peer.
func (ip *inspector) BriefStatus(ctx context.Context) (control.Status, error) {
	s, _, err := ip.statusNow(ctx)
	s.Undecided = ip.undecided(&s, false)
	return s, err
}

// undecided returns the files that are not sent because the user has not decided yet whether .gitignore files count. It
// may read the disk, so the loop must not call it.
func (ip *inspector) undecided(s *control.Status, recount bool) *control.Undecided {
	if !s.Folder.Shared || s.ReadOnly || ip.o.Mode == Receive {
		return nil
	}
	return ip.rules.Undecided(recount)
}

// OnlyHere implements control.Daemon.
func (ip *inspector) OnlyHere(ctx context.Context) (control.OnlyHere, error) {
	s, err := ip.BriefStatus(ctx)
	if err != nil {
		return control.OnlyHere{}, err
	}
	return loop.Call(ctx, ip.loop, func() (control.OnlyHere, error) {
		local, more := ip.localChanges()
		return ip.reporter.OnlyHere(&s, local, more), nil
	})
}

// Ping returns when the replica's loop has answered, or has ended. It does nothing else.
func (ip *inspector) Ping(ctx context.Context) error { return ip.loop.DoFirst(ctx, func() {}) }

func (ip *inspector) hasFullCopy(ctx context.Context, p *peer) (full, answered bool) {
	v := ip.replication.Check(ctx, []*peer{p}, "")[0]
	return v.Has == replication.Yes, v.Has != replication.Unknown
}

// statusNow returns the status without waiting. settled is false while a peer has not answered whether it has a full
// copy.
func (ip *inspector) statusNow(ctx context.Context) (s control.Status, settled bool, err error) {
	if ip.o.Network != nil {
		s.Listen, s.Peers = ip.o.Network()
	}
	if ip.o.Store != nil {
		s.Store = ip.o.Store()
	}
	s.Version, s.Started, s.Mode = ip.o.Version, ip.started, ip.o.Mode.String()
	if ip.o.Witness {
		s.Mode = "witness"
	}
	err = ip.loop.DoFirst(ctx, func() {
		ip.status(&s)
		ip.fullCopies.AddTo(&s)
		settled = ip.fullCopies.Settled()
	})
	return s, settled, err
}

func (ip *inspector) status(s *control.Status) {
	s.Locks, s.Paused, s.Held, s.Recovered = ip.publishLocks.Warning(), ip.pause.Status(), ip.approvals.heldList(), ip.lostVersions.Notices()
	s.Progress, s.Transfers = ip.progress()
	s.Waits = ip.waitsAt(folder.Below(""))
	s.OnDemand = ip.lazyFiles.onDemand()
	s.NotStored = ip.replication.NotStored(s.Progress != nil || ip.catalog.DirtyCount() > muchWork)
	s.Refused = ip.paths.count(partlyRefused)
	s.Problems = make([]control.Problem, 0, ip.paths.count(troubled)+s.Refused)
	for _, path := range ip.paths.sorted(troubled) {
		s.Problems = ip.problems.Append(s.Problems, path)
	}
	for _, dir := range ip.paths.sorted(keptNonEmpty) {
		if !ip.at(dir).is(troubled) && !ip.at(dirOf(dir)).is(keptNonEmpty) {
			s.Notes = append(s.Notes, control.Problem{Path: dir, Cause: report.LeftBehindCause, Since: s.Started})
		}
	}
	s.Warnings = ip.withheldWarning()
	for i, p := range s.Problems {
		s.Problems[i].NoRoom = ip.backlog.lacksRoom(p.Path)
	}
	files, lack := ip.backlog.missingRoom()
	s.NoRoom, s.NoRoomInodes = control.Work{Files: files, Bytes: lack.Bytes}, lack.Inodes
	for _, path := range ip.paths.sorted(partlyRefused) {
		s.Problems = append(s.Problems, *ip.at(path).refusal)
	}
	ip.syncCheck.DetectSleep(time.Now()) // after a sleep, this may come before the first turn
	atPeers := ip.replication.InUseAtPeers()
	s.Problems = append(s.Problems, atPeers...)
	watching := ip.watcher.Status()
	watching.Delayed += len(ip.scanner.unfinished.Waiting())
	local, more := ip.localChanges()
	ip.reporter.Complete(s, report.Work{
		Blocked: ip.blockedAt(""), Watcher: watching, ToReceive: ip.toReceive, Scanned: ip.catalog.Scanned(),
		Holding: ip.backlog.busy(reconcile.Holding), Moving: ip.sent.Busy() || ip.backlog.busy(flowing|comparing|reconcile.Unpacking), Withheld: ip.backlog.busy(reconcile.Withheld),
		Checking: ip.syncCheck.Checking, Woke: ip.syncCheck.Woke(), AddReports: ip.replication.AddShortfalls, StoresTree: ip.replication.StoresTree,
		Stuck:           ip.stuck() || len(atPeers) > 0 && ip.awaitsOnly(atPeers),
		BlockedOutbound: ip.blockedOutbound, Unpublished: func() []string { return ip.paths.sorted(unpublished) },
		Local: local, MoreLocal: more,
		Unsent:  ip.backlog.busy(unsent|reconcile.Settling) || watching.Delayed > 0 || ip.sent.Busy(),
		Syncing: ip.uncertain() || ip.reread.Len(reread.Boot) > 0 || ip.backlog.busy(unsettled|mergingRefs|reconcile.AnyWork&^reconcile.Withheld),
	})
}

// withheldWarning returns a warning about the files that this node cannot get because every node that has them ignores
// them. It names the first, and counts the others.
func (ip *inspector) withheldWarning() []control.Problem {
	first, count := "", 0
	for path := range ip.catalog.Withheld() {
		if ip.catalog.Presence(path) == catalog.Withheld {
			first, count = min(cmp.Or(first, path), path), count+1
		}
	}
	if count == 0 {
		return nil
	}
	w := control.Problem{Path: first, Cause: report.WithheldCause, Remedy: report.WithheldRemedy, Since: ip.started}
	if count > 1 {
		w.Cause += fmt.Sprintf(" (one of %d such files)", count)
	}
	return []control.Problem{w}
}

// stuck reports whether work with peers is left and none of it can proceed. Then each incoming version has a reported
// problem, and each outgoing path is ignored here, so that peers must get it from others.
func (ip *inspector) stuck() bool {
	if ip.backlog.busy(reconcile.Hashing | reconcile.Publishing | reconcile.Unpacking | reconcile.Settling | reconcile.Expected | comparing) {
		return false
	}
	left := ip.paths.count(inbound) + ip.notes.Due.Len()
	for _, p := range ip.peers {
		if left += p.Unacked(); p.Queued() > 0 || !p.AllUnacked(ip.catalog.IgnoresKnown) {
			return false
		}
	}
	return left > 0
}

// awaitsOnly reports whether no work is left but the files that are in use at peers, and their renames.
func (ip *inspector) awaitsOnly(inUse []control.Problem) bool {
	var renames []string
	for _, p := range inUse {
		for _, n := range ip.notes.Notes.From(p.Path) {
			renames = append(renames, n.Path, n.From, n.To)
		}
	}
	inRename := folder.Below(renames...)
	isOther := func(path string) bool {
		return !inRename(path) && !slices.ContainsFunc(inUse, func(p control.Problem) bool {
			return folder.Below(path)(p.Path) || slices.Contains(appfiles.Companions(p.Path), path)
		})
	}
	owes := func(id merkle.NodeID) bool { return ip.sessions.HasUnsentAt(ip.peers[id], isOther) }
	return !ip.backlog.busy(flowing|comparing) && !anyKey(ip.peers, owes)
}

// toReceive counts what is still to be received from a peer.
func (ip *inspector) toReceive(p *peer) (receive control.Work) {
	for _, queue := range ip.paths.queues() {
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

// progress describes the scan or transfer that is taking long, or returns nil if there is none. It also names some of
// the files that are being transferred.
func (ip *inspector) progress() (_ *control.Progress, names progress.Names) {
	now := time.Now()
	awaited := func(path string) bool { return ip.sessions.Awaits(path) || ip.at(path).is(unpublished) }
	peers, large := ip.sessions.Progress(), ip.blocks.Underway(now, awaited)
	sending := progress.Sending(peers, large, now)
	if !ip.catalog.Scanned() || ip.scanner.filesUnread() >= progress.LongFiles && sending == nil {
		return progress.Scan(ip.tree.Root(), ip.scanner.filesUnread()), nil
	}
	arrived := ip.arrived()
	receiving := ip.received.Report(arrived, now)
	if receiving != nil {
		names = arrived.Fetching
	}
	names.AddSent(peers, large, now)
	return cmp.Or(receiving, sending, ip.reread.Report(now)), names
}

// arrived counts the bytes that have been received of the incoming files that are not in place yet.
func (ip *inspector) arrived() (p progress.Partial) {
	for s := range ip.backlog.pending(arriving, nil) {
		for _, in := range s.incoming {
			switch {
			case in.content.Ready():
				p.Add(in.theirs.Size, in.theirs.Size)
			case in.inProgress() && in.want.Job().IsLong():
				p.AddJob(in.path, in.theirs.Size, in.want.Job())
			case in.inProgress() && in.bundle != nil:
				p.AddBundle(in.path, in.bundle.files)
			case in.inProgress() && in.theirs.Kind == merkle.File:
				p.Fetching.Add(control.Transfer{Path: in.path, Size: in.theirs.Size})
			}
		}
	}
	for _, j := range ip.backlog.fetcher.Prefetches() {
		announced := ip.at(j.Path).is(inbound)
		p.Offered(j.Entry, j.Since, announced)
		if !announced {
			p.AddJob(j.Path, j.Entry.Size, j.Job)
		}
	}
	return p
}

// Why implements control.Daemon.
func (ip *inspector) Why(ctx context.Context, q control.WhyQuery) (w control.Why, err error) {
	if q.Path == "" {
		return w, fmt.Errorf("want a path inside the folder: %w", control.ErrBadArgument)
	}
	if err := catalog.CheckPath(q.Path); err != nil {
		return w, err
	}
	var ask []*peer
	if err := ip.loop.Do(ctx, func() { w, ask = ip.reporter.Why(q.Path, ip.stateAt(q.Path)) }); err != nil {
		return w, err
	}
	if !q.NoCount {
		err = ip.reporter.CountKept(&w)
	}
	if err != nil || q.Local {
		return w, err
	}
	if v := ip.replication.CheckSelf(ctx, q.Path); v.Has == replication.No {
		w.NotStored = v.Cause
	}
	for i, v := range ip.replication.Check(ctx, ask, q.Path) {
		at := slices.IndexFunc(w.Peers, func(h control.PeerHas) bool { return h.ID == ask[i].ID.String() })
		w.Peers[at].Has, w.Peers[at].Cause = v.Has, v.Cause
	}
	return w, nil
}

// stateAt gathers the work in progress at a path.
func (ip *inspector) stateAt(path string) *report.PathState {
	p := ip.at(path)
	next := ip.explain(path, time.Now())
	s := &report.PathState{
		Next: next.String(), Problem: ip.problems.First(path), Scanned: ip.catalog.Scanned(), Unpublished: p.is(unpublished) || next.Left&unsent != 0, Unsent: next.Left&unsent != 0,
		Arriving: next.Left&arriving != 0, DeletePending: p.is(deletePending), Sends: ip.o.Mode != Receive,
	}
	if next.Do == reconcile.DoWait {
		s.Waits = append(s.Waits, waitGroup{next.Wait, []string{path}, !s.Unsent}.describe(time.Now()))
	}
	atPeers := ip.replication.WaitsAtPeers(func(waiting string) bool { return waiting == path })
	if s.Waits = append(s.Waits, atPeers...); next.Do == reconcile.DoNothing && len(atPeers) > 0 {
		s.Next = "it waits on " + atPeers[0].Machine + ": " + atPeers[0].Cause
	}
	if ip.isUnstorable(path) {
		s.Unstorable = ip.unstorable.Explain(path)
	}
	if p.held != nil {
		item := ip.describe(p.held)
		s.Held = &item
	}
	add := func(in *incoming, waits string) {
		s.Incoming = append(s.Incoming, report.Incoming{Entry: in.theirs, From: in.from, Since: in.receivedAt, Waits: waits})
	}
	if in := ip.paths.carrier(path); in != nil {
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
