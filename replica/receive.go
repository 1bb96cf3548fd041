package replica

import (
	"slices"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/peers/fetcher"
	"resonate/replica/internal/core/peers/progress"
	"resonate/replica/internal/core/peers/unitorder"
	"resonate/replica/internal/merge/inquiry"
	"resonate/syncproto"
)

// An incoming is a version of a path that is waiting to be applied.
type incoming struct {
	// What a peer has announced.
	path     string
	theirs   *merkle.Entry
	dirMTime int64
	below    uint64    // of a directory: how many entries live below it at the peer
	edit     bool      // it is a recent edit, and no bulk work
	came     time.Time // when
	from     []*peer   // the peers that have announced it, the newest last
	acks     []ack     // sent when it has been handled
	inBatch  *inBatch  // its batch; nil: none
	bundle   *inBundle // of a directory: the files that came with it, while they have no states of their own
	further  bool      // it repeats the version of a directory, only to hold a further bundle

	order    *unitorder.Item // its place among the versions of its repository or database, or nil
	database merkle.Hash     // as announced: see unitorder.Digest

	renamed      bool // its path, or one of its batch, was moved meanwhile: see dropRenamed
	aboveHorizon bool // when it was queued

	// Or it is this node's synced version.
	own         bool  // and the disk lacked it, or some of it
	counted     bool  // it is part of the progress
	forgottenBy *peer // and this peer deleted it long ago

	// Or it is the conflict copy of a peer's version. That peer gets it too: it may never see the conflict.
	isCopy bool

	// Its content.
	supply
	phase   phase
	want    fetcher.Want // in the table while the version is queued
	content placer.Content
	away    string // the temporary name for a file that it removes

	// If its content cannot be had.
	reported  bool      // the user was told
	givenUp   bool      // the user has accepted that
	dependent bool      // it is given up with another version of its repository or database
	earlier   *incoming // the last version before it that a peer can supply, or nil

	// The results of earlier tries.
	alone     bool              // it cannot be part of a group
	unmerged  bool              // it was not merged under a lock, and is reconciled like any other version
	baseless  bool              // a merge lacks the content of the base, or another node has locked the path
	question  *inquiry.Question // whether its authors merge it; nil: not asked
	tries     int
	noRoom    error // the disk was full
	local     int   // how often it met a change made here
	futile    futileTries
	obstacle  obstacle // of the last try
	metWriter bool     // a try has found the file open for writing
}

// A phase says what is being done for an incoming version, apart from getting its content.
type phase uint8

const (
	phaseQueued   phase = iota // nothing: it waits for its next step
	phaseCopying               // a worker copies its content beside its path
	phasePatching              // a worker patches a spare file
	phaseStaged                // it is put in place with its group
	phaseFlushing              // its intent and content are being flushed
	phaseFlushed               // they have just been, so it can be applied in this turn
)

// underWay reports whether a version waits for work that goes on in the background.
func (in *incoming) underWay() bool {
	return in.want.State() != fetcher.Idle || in.phase != phaseQueued && in.phase != phaseFlushed
}

// first returns the incoming version that is being worked on at a path, or nil.
func (p *pathState) first() *incoming {
	if len(p.incoming) == 0 {
		return nil
	}
	return p.incoming[0]
}

// last returns the incoming version of a path that has come last, or nil.
func (p *pathState) last() *incoming {
	if len(p.incoming) == 0 {
		return nil
	}
	return p.incoming[len(p.incoming)-1]
}

// source returns the peer that e came from, or nil if this node has made e out of the incoming version.
func (in *incoming) source(e *merkle.Entry) *peer {
	if len(in.from) == 0 || e != in.theirs || in.isCopy {
		return nil
	}
	return in.from[len(in.from)-1]
}

// undoes reports whether a version is the synced one, and undoes a held change.
func (r *Replica) undoes(in *incoming) bool {
	return in.own && r.at(in.path).held.fact() == reconcile.Undoing
}

// missed reports whether peers have announced the version, but fetching its content has failed.
func (in *incoming) missed() bool { return len(in.from) > 0 && in.failed() && !in.content.Ready() }

// undoHasNoSource reports whether in, which may be nil, is the synced version, and the peers have repeatedly lacked its
// content. A user has overwritten it there too.
func (in *incoming) undoHasNoSource() bool {
	return in != nil && in.own && !in.content.Ready() && in.obstacle.why == reconcile.ForSource && in.tries > fetcher.AnnouncerTries
}

// An ack answers an announcement, or an operation once all that follows from it is dealt with.
type ack struct {
	to   *peer
	seq  uint64
	left *int // how many versions still share it; nil: only this one
}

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

// acknowledge queues the answers to the announcements of a version.
func (in *incoming) acknowledge() {
	for _, a := range in.acks {
		if a.left != nil {
			if *a.left--; *a.left > 0 {
				continue
			}
		}
		a.to.Ack(a.seq)
	}
}

// endIncoming acknowledges a version that has been handled, and removes it from its queue.
func (r *Replica) endIncoming(in *incoming) {
	r.openBundle(in)
	r.problem(in.path, "", "")
	if in.counted {
		r.received.Finish(progress.Of(in.theirs))
	}
	if in.content.Ready() && !r.handOver(in) {
		r.discardContent(in)
	}
	r.fetcher.Arrived(in.from)
	r.retryClashing(in)
	r.copies.Applied(in.path)
	in.acknowledge()
	r.drop(in)
	if r.mountLocks.Yields(in.path) && !r.lacksSynced(in) {
		r.mountLocks.Yielded(in.path)
	}
	dir := dirOf(in.path)
	r.noteBypassed(in)
	r.resume(in.path)
	r.resume(dir)
	r.removeEmptied(dir)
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

func (r *Replica) handleAnnouncements(p *peer, m *syncproto.Announcements) error {
	for i := range m.List {
		a := &m.List[i]
		if err := folder.Allowed(a.Path); err != nil {
			return err
		}
		if n := reconcile.ParseNote(a.Path, a.Entry); n != nil {
			if err := r.notes.Announced(p, a, n); err != nil {
				return err
			}
			continue
		}
		if r.sessions.WillMove(p, a.Path, a.Entry) {
			p.Ack(a.Seq)
			r.postponeBatch(r.openBatches[p])
			continue
		}
		files, err := bundleOf(p, a)
		if err != nil {
			return err
		}
		in := &incoming{
			path: a.Path, theirs: a.Entry, dirMTime: a.Hint, below: a.Below, edit: a.Edit, database: a.Database,
			want: fetcher.Want{Data: a.Data, Blocks: a.Blocks, Count: a.BlockCount, Difference: a.Difference},
			from: []*peer{p}, acks: []ack{{to: p, seq: a.Seq}}, supply: r.supplyOf(p, a),
		}
		if files == nil {
			r.enqueueAnnounced(in)
		} else {
			r.enqueueWithBundle(in, files)
		}
		r.addToBatch(p, in)
	}
	if m.UploadsEnded {
		r.endUploads(p)
	}
	r.expected.Update() // before any of them is in the folder
	return nil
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

func dropAcks(acks []ack, p *peer) []ack {
	kept := acks[:0]
	for _, a := range acks {
		if a.to != p {
			kept = append(kept, a)
		}
	}
	return kept
}

// anyIncoming reports whether match is true for a version in any queue.
func (r *Replica) anyIncoming(match func(*incoming) bool) bool {
	for _, queue := range r.paths.queues() {
		if slices.ContainsFunc(queue, match) {
			return true
		}
	}
	return false
}
