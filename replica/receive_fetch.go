package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/placer"
	"resonate/replica/internal/core/disk/shelf"
	"resonate/replica/internal/core/state/contents"
	"resonate/replica/internal/core/state/hardlinks"
	"resonate/syncproto"
	"resonate/transfer"
)

// fetch starts to fetch a version's content: a small file from the last peer that announced it, a large one from all.
func (r *Replica) fetch(in *incoming) error {
	e, names := in.theirs, r.formerNames(in.path)
	job := r.newJob(in, r.folder.TempName())
	job.Named, job.Blocks, job.Data = names[in.tries%len(names)], in.blocks, in.data
	if e.Size == 0 || int64(len(in.data)) == e.Size {
		if !r.receiver.PutSmall(job) {
			return ErrStopped
		}
		in.phase = phaseFetching
		return nil
	}
	if r.copyWaiting(in) {
		return nil
	}
	peers := r.sources(in)
	if len(peers) == 0 {
		return transfer.ErrNoSource
	}
	if r.awaitsRelay(in, peers, time.Now()) {
		return errAwaitsRelay
	}
	if err := r.awaitPrefetch(in.path, e.Content); err != nil {
		return err
	}
	if path, ending := r.endingFetches[e.Content]; ending && time.Since(in.came) < maxArrival {
		return waitError{path}
	}
	first, err := r.planFetch(in, job, peers)
	if err != nil {
		return err
	}
	if !first.Put(job) {
		if job.IsLong() { // keep the partial download for the next try
			r.parts.Keep(job, nil)
			r.forgetUnderway(in)
		}
		return transfer.ErrNoSource
	}
	in.phase, in.job, in.viaRelay = phaseFetching, job, false
	return nil
}

// newJob returns a job that gets the content of a version into a temporary file.
func (r *Replica) newJob(in *incoming, temp string) *transfer.Job {
	job := &transfer.Job{Path: in.path, Entry: in.theirs, Difference: in.differ, Count: in.count, Edit: in.edit, Temp: temp}
	job.Ended = func(disk index.Disk, err error) { r.fetched(in, job, disk, err) }
	return job
}

// planFetch makes job a long one if it has several blocks, or they may be on this disk. It returns the job's source.
func (r *Replica) planFetch(in *incoming, job *transfer.Job, peers []*peer) (*transfer.Source, error) {
	e := in.theirs
	same := cmp.Or(in.kept, r.sameContent(e), r.contents.FindSmall(in.path, e))
	if same != "" && job.Blocks == nil {
		job.Blocks = r.catalog.BlocksOf(same, e.Content)
	}
	if same == "" && (len(job.Blocks) == 1 || job.FitsOneRequest() && r.isElsewhere(in.path) && !r.parts.Has(in.path)) {
		return peers[0].Source, nil
	}
	// It waits for a running fetch of the same content. Not in a batch or a rebase: the other path may wait for this
	// one, or for a lock.
	path, underway := r.underway[e.Content]
	if underway && path != in.path && time.Since(in.came) < maxArrival && in.inBatch == nil && r.at(in.path).rebase == nil {
		return nil, waitError{path}
	}
	own := transfer.Own{Twin: same, Kept: r.parts.Take(in.path, e.Content), Old: r.knownAt(in.path), Patches: r.triesPatch(in)}
	if rec := r.catalog.Record(in.path); rec != nil {
		own.Base = rec.Blocks()
	}
	own.Former = r.notes.OldName(in.path, e)
	sources := make([]*transfer.Source, len(peers))
	for i, p := range peers {
		sources[i] = p.Source
	}
	job.Metered = len(peers) == 1 && r.sessions.IsStore(peers[0].ID)
	job.MakeLong(sources, own, r.at(in.path).is(demanded))
	r.underway[e.Content] = in.path
	return sources[0], nil
}

// addSources adds to a long fetch the peers that have announced the file since it began.
func (r *Replica) addSources(in *incoming) {
	if in.underWay() && in.job.IsLong() && r.hasSupplier(in) {
		for _, p := range r.sources(in) {
			in.job.AddSource(p.Source)
		}
	}
}

// announcerTries is how often the peers that announced a content are asked before others are asked too.
const announcerTries = 3

// sources returns the connected suppliers of a version, the latest first, and silent ones last. Without any, it returns
// its other announcers, which may have got it since. If those have failed too often, it returns any one peer.
func (r *Replica) sources(in *incoming) []*peer {
	from := in.from
	if r.hasSupplier(in) {
		from = in.suppliers()
	}
	var out []*peer
	for _, p := range slices.Backward(from) {
		if r.isConnected(p) && !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b *peer) int { return transfer.SilentLast(a.Source, b.Source) })
	if len(out) > 0 && in.tries-in.triesAtSupply <= announcerTries || len(r.peers) == 0 {
		return nearFirst(out)
	}
	all := r.likelySources() // another may have it by now; a different one at each try
	return []*peer{all[in.tries%len(all)]}
}

// likelySources returns all peers, in the order in which they are asked for a content that none has offered.
func (r *Replica) likelySources() (all []*peer) {
	for _, id := range merkle.SortedNodes(r.peers) {
		all = append(all, r.peers[id])
	}
	now := time.Now()
	slices.SortStableFunc(all, func(a, b *peer) int {
		return cmp.Or(trueLast(a.Silence.Absent(now), b.Silence.Absent(now)), trueLast(r.lazy[a.ID], r.lazy[b.ID]),
			trueLast(a.Indirect, b.Indirect))
	})
	return all
}

// triesToReport is after how many failed fetches, or about five seconds, the status shows a problem.
const triesToReport = 9

// askAgainAfter returns the pause before a missing content is asked for again. No peer announces a file that its user
// moved away and back, so the pause stays a small part of the time missed.
func askAgainAfter(tries int, missed time.Duration) time.Duration {
	return min(20*time.Millisecond<<min(tries, 12), max(time.Second, missed/8), time.Minute)
}

// fetched continues with a version whose fetch has ended.
func (r *Replica) fetched(in *incoming, j *transfer.Job, disk index.Disk, err error) {
	data := j.Data
	in.phase, in.data, j.Data = phaseQueued, nil, nil
	if errors.Is(err, syncproto.ErrWrongHash) { // perhaps the list that was announced
		in.blocks = nil
	}
	if j.IsLong() {
		r.parts.Keep(j, err)
		if err != nil {
			r.forgetUnderway(in)
		}
	}
	switch {
	case in.onFetch != nil:
		in.onFetch(j.Temp, err)
		return
	case j.Patch != nil:
		r.patch(in, j)
		return
	case err == nil:
		in.content = placer.Written(j.Temp, disk, j.Blocks)
		r.bases.Keep(in.path, j.Entry.Content, data)
	case errors.Is(err, syncproto.ErrGone), errors.Is(err, context.Canceled),
		errors.Is(err, syncproto.ErrWrongHash) && len(in.from) > 0 && !r.hasSupplier(in),
		errors.Is(err, syncproto.ErrWrongHash) && in.tries < announcerTries: // the peer may not have noticed the write yet
		in.tries++
		// the peer has another version by now, and will announce it
		in.pause(reconcile.ForSource, time.Now().Add(askAgainAfter(in.tries-in.triesAtJoin, time.Since(in.came))))
		r.searchContent(in)
		if (in.tries > triesToReport || in.givenUp) && r.ctx.Err() == nil {
			r.reportMissing(in)
		}
	case errors.Is(err, transfer.ErrOtherBytes): // it changed during the announcement: it is fetched, or announced again
	case errors.Is(err, transfer.ErrNotBegun): // another peer is asked
		in.endPause()
	case errors.Is(err, syncproto.ErrClosed):
		in.pause(reconcile.ForRetry, time.Now().Add(50*time.Millisecond))
	default:
		if r.ctx.Err() == nil {
			r.blocked(in, err, time.Now())
		}
	}
	r.resume(in.path)
}

// smallWriters is the number of workers that write files whose bytes came with their announcements.
const smallWriters = 2

// dropOldParts drops the partial downloads that no fetch has resumed, or can resume. A fetch may have been given up
// after the trees became equal. The peer's last root may be out of date, too.
func (r *Replica) dropOldParts(now time.Time) {
	if r.parts.Len() > 0 && r.paths.count(inbound) == 0 && now.Sub(r.sessions.LastChange) > time.Second && !r.busy(changing) && r.equalToAny() {
		r.parts.DropSettled(now)
	}
	r.parts.DropOld(now)
}

// equalToAny reports whether a connected peer has the same tree.
func (r *Replica) equalToAny() bool {
	root := r.tree.Root().State
	return anyKey(r.peers, func(id merkle.NodeID) bool { return r.peers[id].Root == root })
}

// ownContent is the loop's state of the contents on this disk that may spare a fetch.
type ownContent struct {
	parts    *transfer.Parts
	contents *contents.Index

	underway map[merkle.Hash]string // by content: the path of a long file that is being fetched, or waits

	oldLists transfer.OldLists
}

// sameContent returns a path that holds the content of e on disk; "" if none is known.
func (r *Replica) sameContent(e *merkle.Entry) string {
	if r.shelf.Has(e.Content) {
		return shelf.Path(e.Content)
	}
	return r.contents.Find(e)
}

// maxArrival is how long a deletion waits for the same content to have come under another name.
const maxArrival = 30 * time.Second

// awaitedCopy returns the path that a deletion waits for, or "". That path is about to get the content of the deleted
// file, and can take it from there without a fetch.
func (r *Replica) awaitedCopy(in *incoming, mine *merkle.Entry) string {
	if in.theirs.Live() || !mine.Live() || mine.Kind != merkle.File || time.Since(in.came) > maxArrival || r.isAwaitedAbove(in.path) {
		return ""
	}
	if mine.Size == 0 {
		return r.awaitedEmptyCopy(in, mine)
	}
	for _, path := range r.arriving[mine.Content] {
		if path != in.path {
			return path
		}
	}
	return r.bundledElsewhere(mine.Content)
}

// isAwaitedAbove reports whether a version that replaces a directory above path is ready, and waits for the directory
// to be empty. The deletion of path must not wait then. The two would wait for each other if the content of path goes
// there, or to the place of another such directory.
func (r *Replica) isAwaitedAbove(path string) bool {
	for dir := dirOf(path); dir != ""; dir = dirOf(dir) {
		queue := r.at(dir).incoming
		if len(queue) > 0 && queue[0].theirs.Live() && !queue[0].theirs.IsDir() && (queue[0].theirs.Kind != merkle.File || queue[0].content.Ready()) {
			return true
		}
	}
	return false
}

// forgetUnderway forgets the fetch for in: the content has arrived, or will not come.
func (o *ownContent) forgetUnderway(in *incoming) {
	if c := in.theirs.Content; o.underway[c] == in.path {
		delete(o.underway, c)
	}
}

// handOver passes the fetched file that in no longer needs to a version that differs only in its path. That happens
// when a file is renamed while it is being sent.
func (r *Replica) handOver(in *incoming) bool {
	if in.theirs.Kind != merkle.File || in.theirs.Size == 0 || !in.theirs.Link.IsZero() {
		return false
	}
	for _, path := range r.arriving[in.theirs.Content] {
		queue := r.at(path).incoming
		heir := queue[len(queue)-1]
		if heir == in || heir.underWay() || heir.content.Ready() || !hardlinks.SameFile(heir.theirs, in.theirs) {
			continue
		}
		heir.content = in.content.Take()
		r.resume(path)
		return true
	}
	return false
}

// rememberList remembers the block list of the synced file at path, which is about to be replaced.
func (r *Replica) rememberList(path string) {
	e := r.tree.Get(path)
	if !e.Live() || e.Kind != merkle.File || e.Size < transfer.MinOldList*merkle.MinBlock {
		return
	}
	if list, err := r.catalog.BlockList(path); err == nil && list.Size() == e.Size {
		r.oldLists.Add(path, e.Content, list, time.Now())
	}
}

// With sites, a node prefers to fetch from a peer that it exchanges changes with directly. See package session.

const (
	// A node fetches from an indirect peer when nearer peers have brought nothing for fetchAfter, plus the time that
	// the file takes at slowLine bytes a second. However much else arrives, no file waits longer than maxRelayWait,
	// unless it takes that long itself.
	fetchAfter   = time.Second
	slowLine     = 128 << 10
	maxRelayWait = 30 * time.Minute
	// A node checks this often whether a nearer peer has a content, plus half a millisecond for each incoming file.
	relayPoll = 50 * time.Millisecond
)

// relayWait is the state of an incoming version that waits for a nearer peer.
type relayWait struct {
	viaRelay bool // its content is to come from a nearer peer than those that have announced it
	hurried  bool // a caller waits for it, so any peer will do
}

// errAwaitsRelay reports that a content is to come from a nearer peer than those that have announced it.
var errAwaitsRelay = fmt.Errorf("waiting for a closer peer to get it first: %w", waitError{})

// awaitsRelay reports whether the fetch of in waits for a nearer peer, because only indirect peers have announced it.
func (r *Replica) awaitsRelay(in *incoming, from []*peer, now time.Time) bool {
	if slices.ContainsFunc(from, func(p *peer) bool { return !p.Indirect }) {
		return false
	}
	if in.hurried || in.onFetch != nil || in.failed() || len(in.from) == 0 || r.at(in.path).is(unpublished) {
		return false
	}
	last := in.came
	if r.lastDirect.After(last) {
		last = r.lastDirect
	}
	wait := fetchAfter + time.Duration(in.theirs.Size/slowLine)*time.Second
	if now.Sub(last) >= wait || now.Sub(in.came) >= max(wait, maxRelayWait) {
		return false
	}
	in.viaRelay = true
	in.obstacle.until = now.Add(relayPoll + time.Duration(r.paths.count(inbound))*time.Millisecond/2)
	return true
}

// noteDirectArrival notes the time if a direct peer has announced in.
func (r *Replica) noteDirectArrival(in *incoming) {
	if r.o.Site != "" && slices.ContainsFunc(in.from, func(p *peer) bool { return !p.Indirect }) {
		r.lastDirect = time.Now()
	}
}

// hurry has the incoming versions at the covered paths fetched first, and from any peer: a caller waits for them.
func (r *Replica) hurry(covers func(string) bool) {
	for path := range r.paths.with(inbound) {
		if covers(path) {
			r.hurryAt(path)
		}
	}
}

// hurryAt is hurry for one path.
func (r *Replica) hurryAt(path string) {
	for _, in := range r.at(path).incoming {
		if in.hurry() {
			r.resume(path)
			r.loop.WakeIn(0)
		}
		if in.phase == phaseFetching && in.job != nil && in.job.Hurry() {
			for _, p := range r.peers {
				p.Source.Advance(in.job)
			}
		}
	}
}

// hurry ends the wait for a nearer peer or for an upload, and reports whether there was one.
func (in *incoming) hurry() bool {
	waits := (in.viaRelay || in.uploader != nil) && !in.hurried
	if in.hurried = true; waits {
		in.endPause()
	}
	return waits
}

// nearFirst returns the direct peers in from, or all of from if there are none.
func nearFirst(from []*peer) []*peer {
	near := slices.DeleteFunc(slices.Clone(from), func(p *peer) bool { return p.Indirect })
	if len(near) == 0 {
		return from
	}
	return near
}

// trueLast orders false before true.
func trueLast(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
