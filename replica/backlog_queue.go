package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/peers/fetcher"
	"resonate/replica/internal/core/peers/progress"
)

// applying is the loop's state of incoming versions.
type applying struct {
	placer       *placer.Placer
	lastDatabase recordedFile // see hasDatabaseAt

	inBatches       map[batchID]*inBatch   // on their way in
	bundlesIn       map[*incoming]bool     // the versions that have a bundle
	bundledContents map[merkle.Hash]string // their directories, by the contents of their files; nil: not built yet
	received        progress.Incoming      // since nothing was last under way
	openBatches     map[*peer]*inBatch     // the batch that each peer is announcing
	forming         *applyGroup            // of the versions that are ready in this turn, or nil
	nextRetry       time.Time              // no path is to be retried earlier
	justFlushed     []*incoming            // in this turn
}

// enqueue queues a version that a peer has announced.
func (r *Replica) enqueue(in *incoming) {
	r.keepDocument(in)
	in.aboveHorizon = !r.catalog.Horizon().Covers(in.theirs.Version.Vector)
	in.came = time.Now()
	r.expected.Touch(in.path)
	// The implied directory waits for its lock, and may no longer need to be published.
	if c := r.at(in.path).change; c != nil && c.cause == reconcile.Implied {
		r.paths.setChange(in.path, nil)
		r.paths.mark(in.path, deletePending)
	}
	r.links.Incoming.Add(in.path, in.theirs)
	r.catalog.NoteStamps(in.theirs.Version.Vector)
	queue := r.at(in.path).incoming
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
		case r.undoes(last), last.renamed, last.own && in.forgottenBy != nil:
		case order == merkle.Same && in.theirs.Hash() == last.theirs.Hash(), order == merkle.Before:
			last.acks = append(last.acks, in.acks...)
			if order == merkle.Same {
				last.addAnnouncers(in)
				r.fetcher.UseSuppliers(&last.want, last.suppliers())
				last.endPause()
			}
			r.resume(in.path)
			return
		case order == merkle.After && !last.underWay() && !last.content.Ready() && !(unitVersion{r, last}).stays():
			r.openBundle(last)
			in.acks, in.counted = append(in.acks, last.acks...), last.counted
			queue[n-1] = in
			r.fetcher.Remove(&last.want)
			r.fetcher.Add(&in.want, in.path, in.theirs)
			r.joinUnit(in)
			r.leaveUnit(last)
			r.resume(in.path)
			return
		}
	}
	r.paths.setIncoming(in.path, append(queue, in))
	r.joinUnit(in)
	r.fetcher.Add(&in.want, in.path, in.theirs)
	if in.counted = in.own || !merkle.SameEntry(r.tree.Get(in.path), in.theirs); in.counted { // a peer may announce it twice
		r.received.Announce(progress.Of(in.theirs))
	}
	r.resume(in.path)
}

// reinstate restores the synced version of a held path. The local file goes to the history.
func (r *Replica) reinstate(path string) {
	h := r.at(path).held
	if h == nil || h.Reverting {
		return
	}
	h.Reverting = true
	r.markChanged(path)
	r.fetchFirst(path, nil)
}

// fetchFirst queues the synced version of a path ahead of all others. data is its content, or nil.
func (r *Replica) fetchFirst(path string, data []byte) {
	in := r.syncedVersion(path)
	in.want.Data = data
	r.paths.setIncoming(path, append([]*incoming{in}, r.at(path).incoming...))
	r.fetcher.Add(&in.want, in.path, in.theirs)
	r.resume(path)
}

// syncedVersion returns the synced version of a path as an incoming one, to be put on disk.
func (r *Replica) syncedVersion(path string) *incoming {
	e := r.tree.Get(path)
	want := fetcher.Want{Blocks: r.catalog.BlocksOf(path, e.Content)}
	return &incoming{path: path, theirs: e, want: want, own: true, came: time.Now()}
}

// withdraw cancels putting the synced version of a path on disk.
func (r *Replica) withdraw(path string) {
	for _, in := range slices.Clone(r.at(path).incoming) {
		if in.own {
			r.unfetch(in)
			in.acknowledge() // older versions that were announced meanwhile
			r.drop(in)
		}
	}
	r.resume(path)
}

// drop takes an incoming version out of its queue.
func (r *Replica) drop(in *incoming) {
	r.expected.Touch(in.path)
	r.fetcher.Remove(&in.want)
	r.endFutile(in)
	if in.reported && (len(in.from) == 0 || slices.ContainsFunc(in.from, r.isConnected)) { // else it comes back
		r.search.lost.Resolve(in.path)
	}
	queue := slices.DeleteFunc(r.at(in.path).incoming, func(o *incoming) bool { return o == in })
	if !slices.ContainsFunc(queue, func(o *incoming) bool { return o.theirs.Link == in.theirs.Link }) {
		r.links.Incoming.Remove(in.path, in.theirs)
	}
	r.paths.setIncoming(in.path, queue)
	r.leaveUnit(in)
}

// enqueueAnnounced is enqueue for a version that the peers in in.from have announced.
func (r *Replica) enqueueAnnounced(in *incoming) {
	for _, p := range in.from {
		p.NoteVersion(in.path, in.theirs)
		p.NoteAnswered(in.path)
	}
	if r.o.Lazy && r.hasSupplier(in) {
		r.notePrevious(in.path, in.theirs, r.tree.Get(in.path))
	}
	r.lineage.Announced(in.path, in.theirs)
	r.fetcher.EndPrefetch(in.path, in.theirs.Content) // a version that needs it waits later
	r.enqueueForgotten(in)
	r.enqueue(in)
}

// enqueueForgotten deletes the synced version of a path if a peer deleted it long ago, and now announces in, a later
// version. That version has not seen the dropped tombstone, and would conflict. A lazy peer cannot tell: it also drops
// the loser of a conflict. Its version waits for a peer that can.
func (r *Replica) enqueueForgotten(in *incoming) {
	p, mine := in.from[0], r.tree.Get(in.path)
	if !mine.Live() || !reconcile.Concurrent(mine, in.theirs) || !r.backups.MayBeOutdated(p, in.path, mine) {
		return
	}
	// A deletion under a new stamp of this node would also replace what the node made after its backup.
	lost := in.theirs.Version.Vector.Of(r.self) > mine.Version.Vector.Of(r.self)
	queued := r.at(in.path).first()
	switch {
	case queued != nil && merkle.SameEntry(queued.theirs, in.theirs): // p joins its sources: see ResolvedBefore
	case r.lazy[p.ID]:
		in.pause(reconcile.ForRetry, time.Now().Add(fullPeerTime))
	case !lost:
		r.enqueue(&incoming{path: in.path, theirs: mine, forgottenBy: p})
	}
}

// fullPeerTime is how long a restored node waits for a peer without -lazy to announce a version too.
const fullPeerTime = 10 * time.Second

// giveUp takes a version out of its queue, with what was fetched of it.
func (r *Replica) giveUp(in *incoming) {
	r.unfetch(in)
	r.expected.GivenUp(in.path)
	r.drop(in)
	r.sessions.AskAgain(in.path)
}

// unfetch removes the fetched content of a version, unless a worker uses it.
func (r *Replica) unfetch(in *incoming) {
	if in.content.Ready() && !in.underWay() {
		r.discardContent(in)
	}
}

// discardContent removes the temporary file of in, if it has one.
func (r *Replica) discardContent(in *incoming) { r.placer.Discard(&in.content, in.path) }

// fetchAbsent queues the synced version of a path that is missing here because it was ignored.
func (r *Replica) fetchAbsent(path string) {
	e := r.tree.Get(path)
	if !e.Live() || len(r.at(path).incoming) > 0 || !r.wanted(path) || r.mayLack(path, e) && r.catalog.LastDisk(path).Kind == 0 && !r.isShelved(path) {
		return
	}
	if r.isStranded(path) { // it moves with its directory, or is tried again when that is back
		r.paths.setShelved(path, "")
		return
	}
	r.enqueue(r.syncedVersion(path))
}

// fetchMarked is fetchAbsent for the paths that earlier stages have marked.
func (r *Replica) fetchMarked() {
	for _, path := range r.paths.sorted(mustFetch) {
		r.paths.unmark(path, mustFetch)
		r.fetchAbsent(path)
	}
	if r.paths.count(runnable) > 0 {
		r.loop.WakeIn(0)
	}
}

// putAhead queues an earlier version ahead of those of its path, which nobody supplies.
func (r *Replica) putAhead(in *incoming) {
	queue := r.at(in.path).incoming
	for _, later := range queue {
		later.letsPass = true
	}
	r.paths.setIncoming(in.path, append([]*incoming{in}, queue...))
	r.fetcher.Add(&in.want, in.path, in.theirs)
	r.resume(in.path)
}
