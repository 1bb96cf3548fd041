package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/peers/fetcher"
	"resonate/internal/engine/peers/progress"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file adds versions to the queue of a path, and removes them. It keeps the fetcher, the order of deletions and
// the order of units consistent with the queues. backlog.go describes the whole.

// enqueue adds a new version to the queue of its path. The outcome depends on the last version in that queue:
//
//   - If the new one is the same or older, it is not queued. The last version takes over its acks, and if the two are
//     the same, also its announcers.
//   - If the new one supersedes the last, on which no work has begun, it replaces that and takes over its acks.
//   - Otherwise the new one is appended.
func (bl *backlog) enqueue(in *incoming) {
	bl.keepDocument(in)
	in.aboveHorizon = !bl.catalog.Horizon().Covers(in.theirs.Version.Vector)
	in.receivedAt = time.Now()
	bl.closeToOpen.Touch(in.path)
	// The directory was created only for a path in it. Its change waits for its lock, and may no longer need to be
	// published.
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
		// These versions must neither absorb the new one nor be replaced by it.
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
	// If the first version is paused for lack of a source, the new one may now replace it.
	bl.unavailable.retry(bl.at(in.path).first())
	bl.deletionOrder.add(in)
	bl.joinUnit(in)
	bl.fetcher.Add(&in.want, in.path, in.theirs)
	// A peer may announce a version that is already synced, which must not count in the progress again.
	if in.counted = in.own || !merkle.SameEntry(bl.tree.Get(in.path), in.theirs); in.counted {
		bl.received.Announce(progress.Of(in.theirs))
	}
	bl.resume(in.path)
}

// reinstate begins to revert the held change at path, by queuing the synced version. When that is applied, the local
// file moves to the history.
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

// syncedVersion returns an incoming version that puts the synced entry of path on disk. It does not queue it.
func (bl *backlog) syncedVersion(path string) *incoming {
	e := bl.tree.Get(path)
	want := fetcher.Want{Blocks: bl.catalog.BlocksOf(path, e.Content)}
	return &incoming{path: path, theirs: e, want: want, own: true, receivedAt: time.Now()}
}

// withdraw cancels the download or restore of the synced version of path: it removes that version from the queue, and
// discards what was fetched for it.
func (bl *backlog) withdraw(path string) {
	for _, in := range slices.Clone(bl.at(path).incoming) {
		if in.own {
			bl.unfetch(in)
			// It may have taken over the acks of older versions that peers announced meanwhile.
			in.acknowledge()
			bl.drop(in)
		}
	}
	bl.resume(path)
}

// drop removes the version from its queue, cancels its download, and lets the versions that are ordered behind it go
// on. It neither acknowledges the version nor removes its temporary file.
func (bl *backlog) drop(in *incoming) {
	bl.closeToOpen.Touch(in.path)
	bl.fetcher.Remove(&in.want)
	bl.endFutile(in)
	// If all announcers are disconnected, the version returns with them, and so stays listed as missing.
	if in.reported && (len(in.from) == 0 || slices.ContainsFunc(in.from, bl.isConnected)) {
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

// enqueueAnnounced queues a version that the peers in in.from have announced. It first passes the announcement to the
// features that track what peers have.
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
	// The prefetch is ended now. A version that needs its blocks waits for them when it is fetched.
	bl.fetcher.EndPrefetch(in.path, in.theirs.Content)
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

// enqueueForgotten prevents a false conflict on a node that was restored from a backup. A peer may have deleted the
// synced version long ago, dropped the tombstone, and then created the path again. The version that it announces then
// looks concurrent with the synced one. So enqueueForgotten queues the missed deletion first.
//
// A lazy peer is no evidence of such a deletion, because it also drops the loser of a conflict. Its version is delayed
// instead, so that a peer with all files can announce it too.
func (bl *backlog) enqueueForgotten(in *incoming) {
	p, mine := in.from[0], bl.tree.Get(in.path)
	if !mine.Live() || !reconcile.Concurrent(mine, in.theirs) || !bl.backups.MayBeOutdated(p, in.path, mine) {
		return
	}
	// A deletion under a new stamp of this node would also replace what the node made after its backup.
	lost := in.theirs.Version.Vector.Of(bl.self) > mine.Version.Vector.Of(bl.self)
	queued := bl.at(in.path).first()
	switch {
	// The version is queued already, and p only becomes another announcer of it: see ResolvedBefore.
	case queued != nil && merkle.SameEntry(queued.theirs, in.theirs):
	case bl.lazy[p.ID]:
		in.pause(reconcile.ForRetry, time.Now().Add(fullPeerTime))
	case !lost:
		bl.enqueue(&incoming{path: in.path, theirs: mine, forgottenBy: p})
	}
}

// fullPeerTime is how long a restored node waits for a peer without -lazy to announce a version too.
const fullPeerTime = 10 * time.Second

// dropAndAskAgain removes a version from its queue without an acknowledgement, and discards what was fetched. The next
// comparison with a peer finds the version again.
func (bl *backlog) dropAndAskAgain(in *incoming) {
	bl.unfetch(in)
	bl.closeToOpen.GivenUp(in.path)
	bl.drop(in)
	bl.sessions.AskAgain(in.path)
}

// unfetch discards the fetched content of the version, unless background work is using it.
func (bl *backlog) unfetch(in *incoming) {
	if in.content.Ready() && !in.inProgress() {
		bl.discardContent(in)
	}
}

// discardContent removes the temporary file of the version, if it has one.
func (bl *backlog) discardContent(in *incoming) { bl.placer.Discard(&in.content, in.path) }

// fetchAbsent queues the synced version of path, which the caller has found missing on disk, for example because it was
// ignored. It does nothing if a version is queued already, or the file does not belong on this disk.
func (bl *backlog) fetchAbsent(path string) {
	e := bl.tree.Get(path)
	if !e.Live() || len(bl.at(path).incoming) > 0 || !bl.wanted(path) || bl.catalog.IsWithheld(path) {
		return
	}
	if bl.mayLack(path, e) && bl.catalog.LastDisk(path).Kind == 0 && !bl.isUnstorable(path) {
		return
	}
	// The entry moves with its directory, or is tried again when the directory is back.
	if bl.isStranded(path) {
		bl.paths.setUnstorable(path, "")
		return
	}
	bl.enqueue(bl.syncedVersion(path))
}

// fetchMarked queues the synced versions that are marked as possibly missing on disk (mustFetch), and clears the marks.
func (bl *backlog) fetchMarked() {
	for _, path := range bl.paths.sorted(mustFetch) {
		bl.paths.unmark(path, mustFetch)
		bl.fetchAbsent(path)
	}
	if bl.paths.count(runnable) > 0 {
		bl.loop.WakeIn(0)
	}
}

// putAhead queues in, an earlier version, ahead of the queued versions of its path, whose contents no peer supplies.
// Those versions would normally make in obsolete, so they are marked to let it pass.
func (bl *backlog) putAhead(in *incoming) {
	queue := bl.at(in.path).incoming
	for _, later := range queue {
		later.letsPass = true
	}
	bl.paths.setIncoming(in.path, append([]*incoming{in}, queue...))
	bl.fetcher.Add(&in.want, in.path, in.theirs)
	bl.resume(in.path)
}
