package transfer

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/syncproto"
)

// A stream fetches a large file in pieces. A piece has a sixteenth of the remaining blocks (about 146 KB each), within
// these bounds. So small files get a turn in between, and all streams finish at about the same time.
const (
	minPiece = 8
	maxPiece = 56
)

// A longFetch is the state that all streams share while they fetch one large file. One stream prepares the fetch: it
// finds the blocks that are on the local disk. Any idle stream then fetches the other blocks.
type longFetch struct {
	own      ownPlaces // where blocks may be on the local disk
	offsets  []int64   // of each block in the file; set during preparation, before any block is claimed
	demanded bool      // a program is waiting for part of the file and may give up, so pieces are small

	mu      sync.Mutex
	sources []*jobQueue // the queues of the peers that may be asked
	dropped []*jobQueue // the queues of the peers that have failed
	ruined  bool        // a local error has occurred
	begun   bool        // a stream has started to prepare the fetch
	ended   bool
	open    bool          // this is a prefetch, and more blocks may be offered
	active  int           // number of goroutines working on the fetch
	todo    []int         // blocks to be fetched that no stream has claimed
	have    []bool        // blocks that are in the temporary file; nil until the fetch is prepared
	fetched int64         // bytes that peers have sent
	repeats []blockCopy   // repeated blocks, copied within the file after all others have arrived
	err     error         // the first error
	came    chan struct{} // closed when a block arrives; nil: no reader waits

	tested  func() error         // tests the room of a prefetch, once, and not on the owner's goroutine
	seen    map[merkle.Hash]bool // blocks that were offered; nil for an announced file
	content merkle.Hash          // hash of a prefetched file, once fully offered; only the owner uses it
}

// LocalSources lists the places on the local disk that may have blocks of a large file.
type LocalSources struct {
	Twin string           // the path of a file with identical content; "": none
	Base merkle.BlockList // block list of the file at the job's path; nil: ask Options.Blocks
	Old  *KnownFile       // that file; nil: its blocks must be read and verified
	Kept *PartialDownload // the partial download of an earlier attempt; nil: none

	Former string // the name from which the file was renamed; its blocks may be there, or in its history; "": none

	Patches bool // the owner accepts a patch: see Job.Patch
}

// MakeLong makes j a job that is fetched block by block from sources. It sorts sources, and the caller must give the
// job to the first. A demanded file is fetched in small pieces.
func (j *Job) MakeLong(sources []*Source, own LocalSources, demanded bool) {
	j.long = &longFetch{demanded: demanded, own: ownPlaces{LocalSources: own}}
	slices.SortStableFunc(sources, func(a, b *Source) int { return cmp.Or(SilentLast(a, b), cmp.Compare(a.RTT(), b.RTT())) })
	for _, p := range sources {
		j.long.sources = append(j.long.sources, p.jobs)
	}
	j.Temp += "-" + partTag(j.Path)
}

// AddSource adds a source to a running long job, unless the job uses it already or the source has failed.
func (j *Job) AddSource(p *Source) {
	l := j.long
	l.mu.Lock()
	fresh := !l.ended && !l.ruined && !slices.Contains(l.sources, p.jobs) && !slices.Contains(l.dropped, p.jobs)
	if fresh {
		l.sources = append(l.sources, p.jobs)
	}
	l.mu.Unlock()
	if fresh {
		p.jobs.put(j)
	}
}

// Asks reports whether a long job uses a source.
func (j *Job) Asks(p *Source) bool {
	j.long.mu.Lock()
	defer j.long.mu.Unlock()
	return slices.Contains(j.long.sources, p.jobs)
}

// claim assigns work on a large file to a stream of q's peer. more reports whether work remains.
func (j *Job) claim(q *jobQueue) (w *work, more bool) {
	l := j.long
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.ended || !slices.Contains(l.sources, q):
		return nil, false
	case !l.begun:
		l.begun = true
		l.active++
		return &work{long: j}, false
	case len(l.todo) == 0:
		return nil, false
	}
	n := min(max(len(l.todo)/16, minPiece), maxPiece, len(l.todo))
	if l.demanded {
		n = min(n, minPiece)
	}
	w = &work{long: j}
	for i, most := 0, q.window.share(math.MaxInt64); i < n && w.bytes < most; i++ {
		w.blocks, w.bytes = l.todo[:i+1:i+1], w.bytes+int64(j.Blocks[l.todo[i]].Size)
	}
	l.todo = l.todo[len(w.blocks):]
	l.active++
	return w, len(l.todo) > 0
}

// hasBegun reports whether a stream has started to prepare a long job.
func (j *Job) hasBegun() bool {
	j.long.mu.Lock()
	defer j.long.mu.Unlock()
	return j.long.begun
}

// unclaimed returns how many blocks of a long job are known to be missing, and are not being fetched.
func (j *Job) unclaimed() int {
	j.long.mu.Lock()
	defer j.long.mu.Unlock()
	return len(j.long.todo)
}

// release finishes the work that claim assigned. left holds the blocks that were not fetched. If err is not nil, the
// job stops using the peer of q. The job ends when no source is left, or after a local error.
func (r *Receiver) release(q *jobQueue, j *Job, left []int, err error) {
	l := j.long
	l.mu.Lock()
	l.active--
	l.todo = append(l.todo, left...)
	l.wake()
	if l.have == nil {
		l.begun = false // another stream must prepare it
	}
	l.mu.Unlock()
	if err != nil {
		l.drop(q, err)
	}
	r.goOnLong(j)
}

// drop removes a peer's queue from the sources because of err. A nil q means a local error, and removes all.
func (l *longFetch) drop(q *jobQueue, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = cmp.Or(l.err, err)
	if q == nil {
		l.ruined = true
	}
	l.dropped = append(l.dropped, q)
	l.sources = slices.DeleteFunc(l.sources, func(s *jobQueue) bool { return s == q || q == nil })
}

// goOnLong queues the rest of a large file for the streams, or ends the job.
func (r *Receiver) goOnLong(j *Job) {
	l := j.long
	l.mu.Lock()
	waits := len(l.todo) > 0 || !l.begun
	sources := slices.Clone(l.sources)
	l.mu.Unlock()
	if waits {
		for _, q := range sources {
			if !q.put(j) {
				l.drop(q, syncproto.ErrClosed)
			}
		}
	}
	l.mu.Lock()
	idle := !l.ended && l.active == 0
	whole := l.begun && len(l.todo) == 0 && !l.open
	repeats := l.repeats
	if idle && whole && len(repeats) > 0 && !l.ruined {
		l.repeats, l.active = nil, 1
		l.mu.Unlock()
		r.copyAndRelease(j, repeats)
		return
	}
	end := idle && (whole || len(l.sources) == 0)
	if end {
		l.ended = true
	}
	err := cmp.Or(l.err, ErrNoSource)
	if whole && !l.ruined {
		err = nil
	}
	l.mu.Unlock()
	switch {
	case end && l.seen != nil: // a prefetch
		j.room.Release()
		err := errors.Join(err, j.file.Close())
		r.limits.note(j, err)
		r.o.Post(func() { j.Ended(index.Disk{}, err) })
	case end:
		disk, err := r.endFile(j, err)
		r.limits.note(j, err)
		l.own.close()
		r.o.Post(func() { j.Ended(disk, err) })
	}
}

// copyAndRelease copies blocks from the local disk, and continues the job, which fetches those that were missed.
func (r *Receiver) copyAndRelease(j *Job, copies []blockCopy) {
	missed, err := r.copyOwn(j, copies)
	if err != nil {
		j.long.drop(nil, err)
	}
	r.release(nil, j, missed, nil)
}

// Cancel ends a long job with context.Canceled, once the pieces that are being fetched have arrived. It may call
// Options.Post.
func (r *Receiver) Cancel(j *Job) {
	j.long.drop(nil, context.Canceled)
	r.goOnLong(j)
}

// abandon passes the long jobs of a disconnected peer to their other sources, if there are any.
func (r *Receiver) abandon(q *jobQueue) {
	for _, j := range q.drain() {
		j.long.drop(q, syncproto.ErrClosed)
		r.goOnLong(j)
	}
}

// prepareLong gets the block list of a large file if the job lacks it, and finds the blocks that are on the local disk.
// It copies these while streams fetch the others. It returns the stream's error.
func (r *Receiver) prepareLong(q *jobQueue, s blockStream, j *Job) error {
	l := j.long
	err := r.listLong(s.Fetcher, j)
	if err != nil {
		r.release(q, j, nil, err)
		return streamError(err)
	}
	copies, repeats, todo, err := r.matchOwn(j)
	var broken error // of the stream
	if err == nil && j.isRationed(s) {
		err = r.admitBlocks(s, j, todo)
		broken = streamError(err)
	}
	if err == nil {
		err = r.claimTested(j, j.toWrite(todo, copies, repeats))
	}
	if err != nil {
		l.drop(nil, err)
		r.release(q, j, nil, nil)
		return broken
	}
	l.mu.Lock()
	l.todo, l.repeats = todo, repeats
	l.wake()
	l.mu.Unlock()
	if len(copies) > 0 {
		r.goOnLong(j)
	}
	r.copyAndRelease(j, copies)
	return nil
}

// CopyLocal runs a long job that has no sources. The job ends with ErrNoSource unless all its blocks are on the local
// disk. CopyLocal may call Options.Post.
func (r *Receiver) CopyLocal(j *Job) {
	l := j.long
	l.mu.Lock()
	taken := l.begun || l.ended // by a source that was added, or by Cancel
	if !taken {
		l.begun = true
		l.active++
	}
	l.mu.Unlock()
	if !taken {
		_ = r.prepareLong(nil, blockStream{}, j) // there is no stream that could fail
	}
}

// streamError returns err if the stream has failed, and nil if only one file was refused.
func streamError(err error) error {
	if errors.Is(err, ErrMetered) {
		return nil
	}
	if errors.Is(err, syncproto.ErrGone) || errors.Is(err, syncproto.ErrFailed) || errors.Is(err, syncproto.ErrWrongHash) {
		return nil
	}
	return err
}

// listLong finds the job's block list on this node, or else asks the peer for it. f is nil without a peer.
func (r *Receiver) listLong(f *syncproto.Fetcher, j *Job) (err error) {
	own := &j.long.own
	if own.Base == nil {
		own.Base, _ = r.o.Blocks(j.Path) // after an error, more data is fetched
	}
	if len(j.Blocks) == 0 && own.Twin != "" {
		if list, err := r.o.Blocks(own.Twin); err == nil && list.Root() == j.Entry.Content {
			j.Blocks = list
		}
	}
	if kept := own.Kept; len(j.Blocks) == 0 && kept != nil && kept.content == j.Entry.Content {
		j.Blocks = kept.list
	}
	if len(j.Blocks) == 0 {
		j.Blocks = j.listFromDifference()
	}
	if len(j.Blocks) == 0 {
		if f == nil {
			return ErrNoSource
		}
		if j.Blocks, err = f.List(j.Named, j.Entry.Content, j.Entry.Size, own.Base); err != nil {
			return err
		}
	}
	if err := j.checkList(); err != nil {
		j.Blocks = nil
		return err
	}
	return nil
}

// listFromDifference builds the block list from the announced difference to the local file. It returns nil if no
// difference was announced, or if its base is another file.
func (j *Job) listFromDifference() merkle.BlockList {
	diff, base := j.Difference, j.long.own.Base
	if diff == nil || base.Root() != diff.Base {
		return nil
	}
	list, err := diff.List(base, j.Count, j.Entry.Size)
	if err != nil || list.Root() != j.Entry.Content || list.Size() != j.Entry.Size {
		return nil // listLong asks the peer
	}
	return list
}

// fetchPart fetches some blocks of a large file. It returns the stream's error.
func (r *Receiver) fetchPart(q *jobQueue, s blockStream, w *work) error {
	j, l, blocks := w.long, w.long.long, w.blocks
	if l.tested != nil && l.tested() != nil {
		l.drop(nil, l.tested())
		r.release(q, j, blocks, nil)
		return nil
	}
	if err := r.admitPiece(s, j, blocks); err != nil {
		r.release(q, j, blocks, err)
		return streamError(err)
	}
	wants := make([]syncproto.Want, len(blocks))
	l.mu.Lock()
	for i, n := range blocks {
		wants[i] = j.wantOf(n)
	}
	l.mu.Unlock()
	left := slices.Clone(blocks)
	var refused, own error // the peer's refusal; a local error
	old := func(i int) []byte { return l.own.old.read(blocks[i]) }
	err := s.fetch(wants, old, func(i int, data []byte, sent int, err error) error {
		q.arrived(w, len(data))
		switch {
		case err != nil:
			refused = err
		case own == nil:
			if own = j.write(data, wants[i].Offset); own == nil {
				l.got(blocks[i], len(data))
				l.own.old.noteSent(sent, len(data))
				r.Received.Add(int64(sent))
				left = slices.DeleteFunc(left, func(block int) bool { return block == blocks[i] })
			}
		}
		return nil
	})
	if own != nil {
		l.drop(nil, own)
	}
	r.release(q, j, left, cmp.Or(refused, err))
	return err
}

// wantOf returns the request for a block. For a prefetch, whose list grows, the caller holds the mutex.
func (j *Job) wantOf(n int) syncproto.Want {
	return syncproto.Want{Path: j.Named, Content: j.Entry.Content, Offset: j.long.offsets[n], Block: j.Blocks[n]}
}

// got records that a block is in the temporary file, and how many of its bytes a peer has sent.
func (l *longFetch) got(block, sent int) {
	l.mu.Lock()
	l.have[block] = true
	l.fetched += int64(sent)
	l.wake()
	l.mu.Unlock()
}

// There returns how many bytes of a large file are in its temporary file, and how many of them peers have sent for this
// job.
func (j *Job) There() (all, fetched int64) {
	l := j.long
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, have := range l.have {
		if have {
			all += int64(j.Blocks[i].Size)
		}
	}
	return all, l.fetched
}

// hasSome reports whether the temporary file has any block that is worth keeping.
func (j *Job) hasSome() bool { return j.long != nil && slices.Contains(j.long.have, true) }

// offsetsOf returns where each block of list begins.
func offsetsOf(list merkle.BlockList) []int64 {
	offsets := make([]int64, len(list))
	for i := 1; i < len(list); i++ {
		offsets[i] = offsets[i-1] + int64(list[i-1].Size)
	}
	return offsets
}
