package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file adds versions to the queue of a path, and takes them out.

// enqueue queues a version that a peer has announced.
func (bl *backlog) enqueue(in *incoming) {
	bl.keepDocument(in)
	in.aboveHorizon = !bl.catalog.Horizon().Covers(in.theirs.Version.Vector)
	in.receivedAt = time.Now()
	bl.closeToOpen.Touch(in.path)
	// The implied directory waits for its lock, and may no longer need to be published.
	if c := bl.at(in.path).change; c != nil && c.cause == reconcile.Implied {
		bl.paths.setChange(in.path, nil)
		bl.paths.mark(in.path, deletePending)
	}
	bl.links.Incoming.Add(in.path, in.theirs)
	bl.catalog.NoteStamps(in.theirs.Version.Vector)
	queue := bl.at(in.path).incoming
	if n := len(queue); n > 0 {
		last := queue[n-1]
		order := in.theirs.Version.Vector.Compare(last.theirs.Version.Vector)
		switch order {
		case merkle.Before:
			last.noteEarlier(in)
		case merkle.After:
			in.noteEarlier(last.earlier)
			in.noteEarlier(last)
		}
		switch {
		case bl.paths.undoes(last), last.renamed, last.own && in.forgottenBy != nil:
		case order == merkle.Same && in.theirs.Hash() == last.theirs.Hash(), order == merkle.Before:
			last.acks = append(last.acks, in.acks...)
			if order == merkle.Same {
				if !slices.Contains(last.announcers(), in.announcer()) || !in.deletes() {
					bl.deletionOrder.add(in)
				}
				last.addAnnouncers(in)
				bl.unavailable.announced(last, in.from)
				bl.fetcher.UseSuppliers(&last.want, last.suppliers())
				last.endPause()
			}
			bl.resume(in.path)
			return
		case order == merkle.After && !last.inProgress() && !last.content.Ready() && !(unitVersion{bl, last}).stays():
			bl.openBundle(last)
			in.acks, in.counted = append(in.acks, last.acks...), last.counted
			queue[n-1] = in
			bl.fetcher.Remove(&last.want)
			bl.fetcher.Add(&in.want, in.path, in.theirs)
			bl.deletionOrder.add(in)
			bl.joinUnit(in)
			bl.leaveUnit(last)
			bl.resume(in.path)
			return
		}
	}
	bl.paths.setIncoming(in.path, append(queue, in))
	bl.unavailable.retry(bl.at(in.path).first()) // it may have to give way
	bl.deletionOrder.add(in)
	bl.joinUnit(in)
	bl.fetcher.Add(&in.want, in.path, in.theirs)
	if in.counted = in.own || !merkle.SameEntry(bl.tree.Get(in.path), in.theirs); in.counted { // a peer may announce it twice
		bl.received.Announce(progress.Of(in.theirs))
	}
	bl.resume(in.path)
}

// reinstate restores the synced version of a held path. The local file goes to the history.
func (bl *backlog) reinstate(path string) {
	h := bl.at(path).held
	if h == nil || h.Reverting {
		return
	}
	h.Reverting = true
	bl.markChanged(path)
	bl.fetchFirst(path, nil)
}

// fetchFirst queues the synced version of a path ahead of all others. data is its content, or nil.
func (bl *backlog) fetchFirst(path string, data []byte) {
	in := bl.syncedVersion(path)
	in.want.Data = data
	bl.paths.setIncoming(path, append([]*incoming{in}, bl.at(path).incoming...))
	bl.fetcher.Add(&in.want, in.path, in.theirs)
	bl.resume(path)
}

// syncedVersion returns the synced version of a path as an incoming one, to be put on disk.
func (bl *backlog) syncedVersion(path string) *incoming {
	e := bl.tree.Get(path)
	want := fetcher.Want{Blocks: bl.catalog.BlocksOf(path, e.Content)}
	return &incoming{path: path, theirs: e, want: want, own: true, receivedAt: time.Now()}
}

// withdraw cancels putting the synced version of a path on disk.
func (bl *backlog) withdraw(path string) {
	for _, in := range slices.Clone(bl.at(path).incoming) {
		if in.own {
			bl.unfetch(in)
			in.acknowledge() // older versions that were announced meanwhile
			bl.drop(in)
		}
	}
	bl.resume(path)
}

// drop takes an incoming version out of its queue.
func (bl *backlog) drop(in *incoming) {
	bl.closeToOpen.Touch(in.path)
	bl.fetcher.Remove(&in.want)
	bl.endFutile(in)
	if in.reported && (len(in.from) == 0 || slices.ContainsFunc(in.from, bl.isConnected)) { // else it comes back
		bl.search.lost.Resolve(in.path)
	}
	queue := slices.DeleteFunc(bl.at(in.path).incoming, func(o *incoming) bool { return o == in })
	if !slices.ContainsFunc(queue, func(o *incoming) bool { return o.theirs.Link == in.theirs.Link }) {
		bl.links.Incoming.Remove(in.path, in.theirs)
	}
	bl.paths.setIncoming(in.path, queue)
	bl.leaveUnit(in)
	bl.deletionOrder.remove(in)
}

// enqueueAnnounced is enqueue for a version that the peers in in.from have announced.
func (bl *backlog) enqueueAnnounced(in *incoming) {
	for _, p := range in.from {
		p.NoteVersion(in.path, in.theirs)
		p.NoteAnswered(in.path)
	}
	if bl.o.Lazy && bl.hasSupplier(in) {
		bl.notePrevious(in.path, in.theirs, bl.tree.Get(in.path))
	}
	bl.lostVersions.Announced(in.path, in.theirs)
	bl.newcomer.Announced(in.path, in.theirs)
	bl.fetcher.EndPrefetch(in.path, in.theirs.Content) // a version that needs it waits later
	if bl.catalog.IsWithheld(in.path) && merkle.SameEntry(bl.tree.Get(in.path), in.theirs) {
		for _, p := range in.suppliers() {
			bl.withheld.retry(in.path, p)
		}
	}
	if bl.o.Lazy && merkle.SameEntry(bl.tree.Get(in.path), in.theirs) {
		bl.replication.SourceAdded(in.path, in.from[0])
	}
	bl.enqueueForgotten(in)
	bl.enqueue(in)
}

// enqueueForgotten deletes the synced version of a path if a peer deleted it long ago, and now announces in, a later
// version. That version has not seen the dropped tombstone, and would conflict. A lazy peer cannot tell: it also drops
// the loser of a conflict. Its version waits for a peer that can.
func (bl *backlog) enqueueForgotten(in *incoming) {
	p, mine := in.from[0], bl.tree.Get(in.path)
	if !mine.Live() || !reconcile.Concurrent(mine, in.theirs) || !bl.backups.MayBeOutdated(p, in.path, mine) {
		return
	}
	// A deletion under a new stamp of this node would also replace what the node made after its backup.
	lost := in.theirs.Version.Vector.Of(bl.self) > mine.Version.Vector.Of(bl.self)
	queued := bl.at(in.path).first()
	switch {
	case queued != nil && merkle.SameEntry(queued.theirs, in.theirs): // p joins its sources: see ResolvedBefore
	case bl.lazy[p.ID]:
		in.pause(reconcile.ForRetry, time.Now().Add(fullPeerTime))
	case !lost:
		bl.enqueue(&incoming{path: in.path, theirs: mine, forgottenBy: p})
	}
}

// fullPeerTime is how long a restored node waits for a peer without -lazy to announce a version too.
const fullPeerTime = 10 * time.Second

// giveUp takes a version out of its queue, with what was fetched of it.
func (bl *backlog) giveUp(in *incoming) {
	bl.unfetch(in)
	bl.closeToOpen.GivenUp(in.path)
	bl.drop(in)
	bl.sessions.AskAgain(in.path)
}

// unfetch removes the fetched content of a version, unless a worker uses it.
func (bl *backlog) unfetch(in *incoming) {
	if in.content.Ready() && !in.inProgress() {
		bl.discardContent(in)
	}
}

// discardContent removes the temporary file of in, if it has one.
func (bl *backlog) discardContent(in *incoming) { bl.placer.Discard(&in.content, in.path) }

// fetchAbsent queues the synced version of a path that is missing here because it was ignored.
func (bl *backlog) fetchAbsent(path string) {
	e := bl.tree.Get(path)
	if !e.Live() || len(bl.at(path).incoming) > 0 || !bl.wanted(path) || bl.catalog.IsWithheld(path) {
		return
	}
	if bl.mayLack(path, e) && bl.catalog.LastDisk(path).Kind == 0 && !bl.isUnstorable(path) {
		return
	}
	if bl.isStranded(path) { // it moves with its directory, or is tried again when that is back
		bl.paths.setUnstorable(path, "")
		return
	}
	bl.enqueue(bl.syncedVersion(path))
}

// fetchMarked is fetchAbsent for the paths that other parts have marked.
func (bl *backlog) fetchMarked() {
	for _, path := range bl.paths.sorted(mustFetch) {
		bl.paths.unmark(path, mustFetch)
		bl.fetchAbsent(path)
	}
	if bl.paths.count(runnable) > 0 {
		bl.loop.WakeIn(0)
	}
}

// putAhead queues an earlier version ahead of those of its path, which nobody supplies.
func (bl *backlog) putAhead(in *incoming) {
	queue := bl.at(in.path).incoming
	for _, later := range queue {
		later.letsPass = true
	}
	bl.paths.setIncoming(in.path, append([]*incoming{in}, queue...))
	bl.fetcher.Add(&in.want, in.path, in.theirs)
	bl.resume(in.path)
}
