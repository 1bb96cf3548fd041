package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file gathers the facts from which reconcile.Next decides the next step of a path. It has only the cheap facts,
// which are in memory, and changes nothing. planner_facts.go adds the expensive ones on request.

// facts returns what reconcile.Next needs to know of path and of its first incoming version, as far as that is in
// memory. p is the path's state.
func (bl *backlog) facts(path string, p *pathState, now time.Time) reconcile.Facts {
	f := bl.localFacts(path, p, now)
	if in := p.first(); in != nil {
		f.Incoming = bl.incomingFacts(p, in, now)
		f.Node.Complete = f.Incoming.Lost && bl.allWereAsked(in, p.held)
	}
	return f
}

// allWereAsked reports whether every member that may have the content of the version has been asked for it, so that the
// version may be given up. h is the held change at the path, or nil.
//
// An absent member may have the content if it is known to have seen the version. That knowledge lags behind, so every
// absent member counts if no peer is connected, or if a user is reverting h. The answer is always false if h may come
// from an old copy of the folder, which must not replace a version without the user's approval.
func (bl *backlog) allWereAsked(in *incoming, h *heldChange) bool {
	return !h.ofCopy() && bl.fetcher.AskedAll(&in.want) && !anyKey(bl.members, func(n merkle.NodeID) bool {
		return bl.isAway(n) && (len(bl.peers) == 0 || h.why().IsReverted() && !h.local() || bl.members[n].Covers(in.theirs.Version.Vector))
	})
}

// localFacts returns the facts of path, without those of its incoming versions.
func (bl *backlog) localFacts(path string, p *pathState, now time.Time) reconcile.Facts {
	f := reconcile.Facts{
		Path: path, Held: p.held.fact(),
		Undoable: bl.rollback.Covers(path), Fenced: bl.mountLocks.Defers(path), DeletedButNotEmpty: p.is(deletePending), MetadataDiffers: p.is(metadataDiffers),
		Node: reconcile.Node{
			Policy: bl.o.Policy, Locks: bl.publishLocks.LastState(), Paused: bl.pause.On(),
			Recovering: !bl.catalog.Scanned() && (bl.unclean || bl.judgesBackup()),
			Connected:  len(bl.peers) > 0, Quiet: now.Sub(bl.sessions.LastChange),
		},
	}
	switch {
	case p.is(unsteady):
		f.Reading = reconcile.KeepsChanging
	case p.is(beingRead | mustScan):
		f.Reading = reconcile.BeingRead
	}
	if c := p.change; c != nil {
		f.Change = reconcile.Change{
			Found: true, Attrs: c.attrs, Cause: c.cause, BurstChecked: c.burstChecked, InCommand: bl.batches.Covers(path), Together: c.set != nil || c.early,
			Gathers: c.gathers(), Awaits: bl.lockAwaited(path), Old: c.old, LockSkipped: c.waived,
			Early: bl.awaitsReview(c), Backdated: bl.awaitsRestore(c), Unpacks: c.awaitsQuiet(),
		}
		if f.Change.Awaits == reconcile.ForLock {
			f.Change.Holder = bl.lockHolder(path)
		}
		// The change waits for a file of its unit that keeps changing, which may take long.
		if bl.at(c.order.Awaited).is(unsteady) {
			f.Change.Awaits = cmp.Or(f.Change.Awaits, reconcile.ForUnit)
		}
	}
	return f
}

// incomingFacts returns the facts of in, the first version in the queue of a path.
func (bl *backlog) incomingFacts(p *pathState, in *incoming, now time.Time) reconcile.Incoming {
	lost := !in.content.Ready() && in.tries > triesToReport && in.obstacle.why == reconcile.ForSource
	// A peer with the same tree as this node no longer has the version.
	connected := func(from *peer) bool {
		return bl.peers[from.ID] == from && !(lost && from.Root == bl.tree.Root().State)
	}
	isHere := in.content.Ready() || bl.waiting.Has(in.path, in.theirs)
	t := reconcile.Incoming{
		Entry: in.theirs, Own: in.own, Forgotten: in.forgottenBy != nil, RuleFile: bl.catalog.HasRules(in.path), Age: now.Sub(in.receivedAt),
		Followed: len(p.incoming) > 1, Orphaned: !isHere && len(in.from) > 0 && !slices.ContainsFunc(in.from, connected),
		Unannounced: len(in.from) == 0 && !in.givenUp, Lost: lost, Sourceless: lost && !p.held.ofCopy() && bl.hasNoSource(in),
		Uploading: bl.awaitsUpload(in, now),
		Fetching:  in.inProgress(), Fetched: in.content.Ready(), Inline: int64(len(in.want.Data)) == in.theirs.Size,
		Renamed: in.renamed, Alone: in.alone, Unmerged: in.unmerged, Due: p.is(runnable), Awaits: in.obstacle.path,
		Pause: in.obstacle.until.Sub(now), PauseReason: cmp.Or(in.obstacle.why, reconcile.ForRetry), Failed: in.failed(), Reported: p.is(troubled),
	}
	for _, next := range p.incoming[1:] {
		order := next.theirs.Version.Vector.Compare(in.theirs.Version.Vector)
		// A flushed version is never overtaken. Otherwise a file that keeps changing would never be applied.
		t.Overtaken = t.Overtaken || order == merkle.After && !next.letsPass && in.phase != phaseFlushed
		switch {
		case order != merkle.Same || !in.missed():
		// next repeats this version to carry a bundle. Asking the peer again would only bring another repeat.
		case next.further:
			t.Overtaken = true
		default:
			t.Duplicate = true
		}
	}
	if in.order != nil {
		unitVersion{bl, in}.amendFacts(&t)
	}
	t.Follows = bl.deletionOrder.awaited(in)
	t.Orphaned = t.Orphaned || in.abandoned && !slices.ContainsFunc(in.announcers(), bl.isConnected)
	t.Sourceless = t.Sourceless || in.givenUp && !t.Fetched || in.dependent
	switch {
	case in.packed():
		t.Batch = reconcile.BatchPacked
	case in.inBatch != nil:
		t.Batch = reconcile.BatchOpen
	}
	return t
}
