package replica

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/syncproto"
	"resonate/transfer"
)

// fetch starts to fetch a version's content: a small file from the last peer that announced it, a large one from all.
func (r *Replica) fetch(in *incoming) error {
	e, names := in.theirs, r.renames.FormerNames(in.path)
	job := r.newJob(in, r.folder.TempName())
	job.Named, job.Blocks, job.Data = names[in.tries%len(names)], in.blocks, in.data
	if e.Size == 0 || int64(len(in.data)) == e.Size {
		if !r.receiver.PutSmall(job) {
			return ErrStopped
		}
		in.fetching = true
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
	in.fetching, in.job, in.viaRelay = true, job, false
	return nil
}

// newJob returns a job that gets the content of a version into a temporary file.
func (r *Replica) newJob(in *incoming, temp string) *transfer.Job {
	job := &transfer.Job{Path: in.path, Entry: in.theirs, Difference: in.differ, Count: in.count, Temp: temp}
	job.Ended = func(disk index.Disk, err error) { r.fetched(in, job, disk, err) }
	return job
}

// planFetch makes job a long one if it has several blocks, or they may be on this disk. It returns the job's source.
func (r *Replica) planFetch(in *incoming, job *transfer.Job, peers []*peer) (*transfer.Source, error) {
	e := in.theirs
	same := cmp.Or(r.sameContent(e), in.kept)
	if same != "" && job.Blocks == nil {
		if list, err := r.catalog.BlockList(same); err == nil && list.Root() == e.Content {
			job.Blocks = list
		}
	}
	if len(job.Blocks) == 1 && same == "" {
		return peers[0].Source, nil
	}
	// Not in a batch or a rebase: the other path may wait for this one, or for a lock.
	if path, ok := r.sameUnderway(in); ok && in.inBatch == nil && r.at(in.path).rebase == nil {
		return nil, waitError{path}
	}
	own := transfer.Own{Twin: same, Kept: r.parts.Take(in.path, e.Content), Old: r.knownAt(in.path), Patches: r.triesPatch(in)}
	if rec := r.catalog.Record(in.path); rec != nil {
		own.Base = rec.Blocks()
	}
	sources := make([]*transfer.Source, len(peers))
	for i, p := range peers {
		sources[i] = p.Source
	}
	job.MakeLong(sources, own, r.at(in.path).is(demanded))
	r.underway[e.Content] = in.path
	return sources[0], nil
}

// addSources adds to a long fetch the peers that have announced the file since it began.
func (r *Replica) addSources(in *incoming) {
	if in.fetching && in.job.IsLong() {
		for _, p := range r.sources(in) {
			in.job.AddSource(p.Source)
		}
	}
}

// announcerTries is how often the peers that announced a content are asked before others are asked too.
const announcerTries = 3

// sources returns the connected peers that announced a version, the latest first. Silent and lazy peers come last. If
// there are none, or they have failed too often, it returns any one peer.
func (r *Replica) sources(in *incoming) []*peer {
	var out []*peer
	for _, p := range slices.Backward(in.from) {
		if r.peers[p.ID] == p && !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b *peer) int {
		return cmp.Or(r.lazyLast(a.ID, b.ID), transfer.SilentLast(a.Source, b.Source))
	})
	if len(out) > 0 && in.tries <= announcerTries || len(r.peers) == 0 {
		return nearFirst(out)
	}
	nodes := merkle.SortedNodes(r.peers) // another may have it by now; a different one at each try
	slices.SortStableFunc(nodes, func(a, b merkle.NodeID) int {
		return cmp.Or(r.lazyLast(a, b), indirectLast(r.peers[a], r.peers[b]))
	})
	return []*peer{r.peers[nodes[in.tries%len(nodes)]]}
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
	in.fetching, in.data, j.Data = false, nil, nil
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
		in.temp, in.disk, in.fetched = j.Temp, disk, j.Blocks
		r.bases.Keep(in.path, j.Entry.Content, data)
	case errors.Is(err, syncproto.ErrGone), errors.Is(err, context.Canceled),
		errors.Is(err, syncproto.ErrWrongHash) && in.tries < announcerTries: // the peer may not have noticed the write yet
		in.tries++
		// the peer has another version by now, and will announce it
		in.pause(reconcile.ForSource, time.Now().Add(askAgainAfter(in.tries, time.Since(in.came))))
		r.searchContent(in)
		if in.tries > triesToReport && r.ctx.Err() == nil {
			r.problem(in.path, "no connected peer has its content", remedyNoContent)
		}
	case errors.Is(err, transfer.ErrOtherBytes): // it changed during the announcement: it is fetched, or announced again
	case errors.Is(err, transfer.ErrNotBegun): // another peer is asked
		in.after = time.Time{}
	case errors.Is(err, syncproto.ErrClosed):
		in.pause(reconcile.ForRetry, time.Now().Add(50*time.Millisecond))
	default:
		if r.ctx.Err() == nil {
			r.blocked(in, err, time.Now())
		}
	}
	r.resume(in.path)
}

const remedyNoContent = "connect a peer that has it and does not ignore it, or remove a member that is gone for good: resonate peers forget"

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
	for _, p := range r.peers {
		if p.Root == root {
			return true
		}
	}
	return false
}
