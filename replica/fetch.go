package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/syncproto"
)

// nearStreams and farStreams are over how many block streams at once a peer is asked: one nearer than farRTT, and others. A stream
// works on a part of a long file, or on a batch of small ones, and asks for the next when that has come: the longer an
// answer takes, the more of them it takes to keep the line busy.
const (
	nearStreams = 4
	farStreams  = 12
	farRTT      = 20 * time.Millisecond
)

// A fetchJob is one file to be had from peers.
type fetchJob struct {
	in     *incoming
	path   string
	named  string // where the peers have it
	entry  *merkle.Entry
	blocks merkle.BlockList // nil: to be asked for
	data   []byte
	temp   string
	file   *os.File
	dense  bool       // something else may be in the file: zeros are written, too
	long   *longFetch // nil: it is fetched with others, in a batch
	from   *peer      // who offered it, where it is prefetched
	since  time.Time  // when that began
}

// errNoSource tells that no peer that has a file is connected.
var errNoSource = errors.New("no peer that has it is connected")

// fetch has the content of an incoming version fetched: a small file from the last peer that announced it and is still
// there, a long one from all of them.
func (r *Replica) fetch(in *incoming) error {
	e := in.theirs
	names := r.formerNames(in.path)
	job := &fetchJob{in: in, path: in.path, named: names[in.tries%len(names)], entry: e, blocks: in.blocks, data: in.data, temp: r.folder.TempName()}
	if e.Size == 0 || int64(len(in.data)) == e.Size {
		if !r.fetchLocal.put(job) {
			return ErrStopped
		}
		in.fetching = true
		return nil
	}
	peers := r.sources(in)
	if len(peers) == 0 {
		return errNoSource
	}
	if r.takesDetour(in, peers, time.Now()) {
		return errDetour
	}
	if err := r.awaitPrefetch(in.path, e.Content); err != nil {
		return err
	}
	twin := r.twin(e)
	if twin == "" && in.tries > 0 {
		twin = r.doomedTwin(e)
	}
	if twin != "" && job.blocks == nil {
		if list, err := r.blockList(twin); err == nil && list.Root() == e.Content {
			job.blocks = list
		}
	}
	if len(job.blocks) != 1 || twin != "" {
		if path, ok := r.sameUnderway(in); ok && in.parcel == nil && r.at(in.path).rebase == nil { // which may wait for this one there, or for a lock
			return waitError{path}
		}
		r.fetchLong(job, peers, twin)
	}
	if !peers[0].jobs.put(job) {
		if job.long != nil { // what an earlier try has left is for the next one
			r.keepParts(job, nil)
			r.landed(in)
		}
		return errNoSource
	}
	in.fetching, in.job, in.detour = true, job, false
	return nil
}

// triesOfTellers is how often a content is asked for in vain of those who announced it, until others are asked, too.
const triesOfTellers = 3

// sources returns the connected peers to ask: those that announced it, the last one first, and behind all others those
// that are silent, or need not have what they announce. Where none of them is connected, or has it, or nobody announced
// it, it is any one peer.
func (r *Replica) sources(in *incoming) []*peer {
	var out []*peer
	for _, p := range slices.Backward(in.from) {
		if r.peers[p.id] == p && !slices.Contains(out, p) {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b *peer) int {
		return cmp.Or(r.lazyLast(a.id, b.id), int(a.mute.Load()-b.mute.Load()))
	})
	if len(out) > 0 && in.tries <= triesOfTellers || len(r.peers) == 0 {
		return nearFirst(out)
	}
	nodes := sortedNodes(r.peers) // another may have it by now; a different one at each try
	slices.SortStableFunc(nodes, func(a, b merkle.NodeID) int {
		return cmp.Or(r.lazyLast(a, b), indirectLast(r.peers[a], r.peers[b]))
	})
	return []*peer{r.peers[nodes[in.tries%len(nodes)]]}
}

// reach has a peer that is found to be far asked over more streams, all of which are opened at once: with the first work for them, that
// would cost it a round trip.
func (r *Replica) reach(p *peer) {
	if p.far || p.link.RTT() < farRTT {
		return
	}
	p.far = true
	p.jobs.openAhead()
	for range farStreams - nearStreams {
		r.workers.Go(func() { r.fetchFrom(p) })
	}
}

// fetchFrom works on the jobs for a peer over one block stream, until their queue is closed.
func (r *Replica) fetchFrom(p *peer) {
	q := p.jobs
	var f *syncproto.Fetcher
	var s *patientStream // below f
	tried := false       // to open a stream
	for {
		w := q.take(tried)
		if w == nil {
			break
		}
		if f == nil {
			tried = true
			stream, err := p.open()
			if err != nil {
				r.fetchedNothing(q, w, err)
				continue
			}
			s = &patientStream{ReadWriteCloser: stream, peer: p, limit: r.silence}
			f = syncproto.NewFetcher(s)
			f.Plain = p.here()
		}
		var err error
		switch {
		case w.nothing():
		case w.long == nil:
			err = r.fetchBatch(f, w.batch)
		case w.blocks == nil:
			s.limit += time.Duration(w.long.entry.Size/listSpeed) * time.Second
			err = r.prepareLong(q, f, w.long)
			s.limit = r.silence
		default:
			err = r.fetchPart(q, f, w.long, w.blocks)
		}
		if err != nil {
			f.Close()
			f = nil
		}
		if errors.Is(err, errSilent) {
			r.post(func() { r.takeBack(q.takeSmall()) }) // others may have it
		}
	}
	if f != nil {
		f.Close()
	}
	r.abandon(q)
}

// fetchedNothing gives work back for which there is no stream.
func (r *Replica) fetchedNothing(q *jobQueue, w *work, err error) {
	if w.long != nil {
		r.release(q, w.long, w.blocks, err)
		return
	}
	r.post(func() {
		for _, j := range w.batch {
			r.fetched(j, index.Disk{}, err)
		}
	})
}

// fetchBatch fetches a batch and hands the outcome of each to the loop. The error is that of the stream.
func (r *Replica) fetchBatch(f *syncproto.Fetcher, batch []*fetchJob) error {
	var wants []syncproto.Want
	var whose []*fetchJob
	failed := make(map[*fetchJob]error)
	for _, j := range batch {
		if err := r.beginFile(j); err != nil {
			failed[j] = err
			continue
		}
		offset := int64(0)
		for _, b := range j.blocks {
			if !folder.IsHole(b) {
				wants = append(wants, syncproto.Want{Path: j.named, Content: j.entry.Content, Offset: offset, Block: b})
				whose = append(whose, j)
			}
			offset += int64(b.Size)
		}
	}
	var err error
	if len(wants) > 0 {
		err = f.Blocks(wants, func(i int, data []byte, err error) error {
			j := whose[i]
			if err == nil && failed[j] == nil {
				err = j.write(data, wants[i].Offset)
				r.receivedBytes.Add(int64(len(data)))
			}
			if err != nil && failed[j] == nil {
				failed[j] = err
			}
			return nil
		})
	}
	disks := make([]index.Disk, len(batch))
	for i, j := range batch {
		disks[i], failed[j] = r.endFile(j, cmp.Or(failed[j], err))
	}
	r.post(func() {
		for i, j := range batch {
			r.fetched(j, disks[i], failed[j])
		}
	})
	return err
}

// beginFile opens the temporary file of a job of a batch.
func (r *Replica) beginFile(j *fetchJob) (err error) {
	if err := j.checkList(); err != nil {
		return err
	}
	j.file, err = r.root.Create("fetch.create", j.temp+folder.Partial, 0o600)
	return err
}

// checkList checks that the block list is that of the entry.
func (j *fetchJob) checkList() error {
	if j.blocks.Root() != j.entry.Content || j.blocks.Size() != j.entry.Size {
		return fmt.Errorf("block list of %.200q: %w", j.path, syncproto.ErrWrongHash)
	}
	return nil
}

// write puts data that was checked in its place: all that is fetched or copied into a temporary file goes through here.
func (j *fetchJob) write(data []byte, offset int64) error {
	if j.dense {
		_, err := j.file.WriteAt(data, offset)
		return err
	}
	return folder.WriteSparse(j.file, data, offset)
}

// endFile gives a complete temporary file its metadata. It keeps the name of a partial one until it displaces something, as nobody has written to it. Of
// any other, that of a long file stays if something is in it.
func (r *Replica) endFile(j *fetchJob, err error) (disk index.Disk, _ error) {
	if j.file == nil {
		return disk, err
	}
	if err == nil {
		disk, err = r.folder.Dress(j.file, j.entry)
	}
	err = errors.Join(err, j.file.Close())
	if err == nil {
		err = cmp.Or(r.root.At("fetch.whole"), r.ctx.Err()) // after the end nobody takes it any more
	}
	if err == nil {
		j.temp += folder.Partial
		return disk, nil
	}
	if !j.hasSome() {
		if gone := r.root.Remove("fetch.remove", j.temp+folder.Partial); gone != nil && !folder.Absent(gone) {
			r.post(func() { r.leave(j.temp+folder.Partial, "", gone) })
		}
	}
	return disk, err
}

// triesToTell is how often a content is asked for in vain, in some five seconds, before the user is told.
const triesToTell = 9

// askAgainAfter returns when a content is asked for again that has been missed for so long. A file that a peer's user
// has moved away and back is announced by nobody, so the pause stays a small part of the time that has passed.
func askAgainAfter(tries int, missed time.Duration) time.Duration {
	return min(20*time.Millisecond<<min(tries, 12), max(time.Second, missed/8), time.Minute)
}

// fetched goes on with a version whose content was fetched, or not.
func (r *Replica) fetched(j *fetchJob, disk index.Disk, err error) {
	in := j.in
	in.fetching = false
	in.data = nil
	if j.long != nil {
		r.keepParts(j, err)
		if err != nil {
			r.landed(in)
		}
	}
	switch {
	case in.onFetch != nil:
		in.onFetch(j.temp, err)
		return
	case err == nil:
		in.temp, in.disk, in.fetched = j.temp, disk, j.blocks
		r.keepFresh(j.entry.Content, j.data)
	case errors.Is(err, syncproto.ErrGone) || errors.Is(err, context.Canceled):
		in.tries++
		in.pause(reconcile.ForRetry, time.Now().Add(askAgainAfter(in.tries, time.Since(in.came)))) // it has another version by now, and will tell
		if in.tries > triesToTell && r.ctx.Err() == nil {
			r.problem(in.path, "no connected peer has its content", "connect a peer that has it: one that ignores it, as perhaps the one between, does not pass it on")
		}
	case errors.Is(err, errOtherBytes): // it changed there while it was announced: it is asked for, or announced anew
	case errors.Is(err, syncproto.ErrClosed):
		in.pause(reconcile.ForRetry, time.Now().Add(50*time.Millisecond))
	default:
		if r.ctx.Err() == nil {
			r.blocked(in, err, time.Now())
		}
	}
	r.resume(in.path)
}
