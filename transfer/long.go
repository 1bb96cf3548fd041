package transfer

import (
	"cmp"
	"errors"
	"slices"
	"sync"

	"resonate/merkle"
	"resonate/syncproto"
)

// A piece of a long file that one stream fetches at a time has a sixteenth of what is left, within these bounds of blocks
// (some 146 KB each): small files are asked for in between, and at the end all streams are done at about the same time.
const (
	minPiece = 8
	maxPiece = 56
)

// A longFetch is what the streams of all peers that have a long file know of fetching it together. One of them prepares
// it: it sees which blocks are on the own disk. The others are then fetched by whichever stream is free.
type longFetch struct {
	own      ownPlaces // where blocks may be on the own disk
	offsets  []int64   // of each block in the file; set by who prepares it, before anything is claimed
	demanded bool      // a program waits for some of it, and may cease to: little is asked for at a time

	mu      sync.Mutex
	sources []*jobQueue // of the peers that may be asked
	dropped []*jobQueue // of those that may not, any more
	ruined  bool        // by an error of this node's own
	begun   bool        // somebody prepares it, or has
	ended   bool
	open    bool          // it is being prefetched: more may be offered
	active  int           // goroutines at work on it
	todo    []int         // blocks to be fetched that nobody is at
	have    []bool        // blocks that are in the temporary file; nil before it is prepared
	fetched int64         // bytes that peers have sent
	repeats []blockCopy   // blocks to be copied from there when all others are in
	err     error         // the first that came in the way
	came    chan struct{} // closed when something has come; nil: nobody waits for that

	seen    map[merkle.Hash]bool // blocks that were offered; nil: it is a file that was announced
	content merkle.Hash          // of what is prefetched, once all of it was offered; the loop's
}

// Own is where the owner knows blocks of a long file to be on the own disk.
type Own struct {
	Twin string           // the path of a file with the very same content; "": none
	Base merkle.BlockList // of what stands at the path itself; nil: Options.Blocks tells
	Old  *KnownFile       // that file; nil: its blocks cannot be taken unread
	Kept *Part            // what an earlier try has left; nil: nothing
}

// MakeLong has a job fetched block by block, from some sources. It sorts them: the first one is to be given the job. Of
// a file that is demanded, little is asked for at a time.
func (j *Job) MakeLong(sources []*Source, own Own, demanded bool) {
	j.long = &longFetch{demanded: demanded, own: ownPlaces{Own: own}}
	slices.SortStableFunc(sources, func(a, b *Source) int { return cmp.Or(SilentLast(a, b), cmp.Compare(a.RTT(), b.RTT())) })
	for _, p := range sources {
		j.long.sources = append(j.long.sources, p.jobs)
	}
	j.Temp += "-" + partTag(j.Path)
}

// AddSource has a long file that is being fetched asked of one more peer, unless that is asked or has failed.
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

// Asks tells whether a long file is asked of a source.
func (j *Job) Asks(p *Source) bool {
	j.long.mu.Lock()
	defer j.long.mu.Unlock()
	return slices.Contains(j.long.sources, p.jobs)
}

// claim gives work on a long file to a stream of q's peer. more tells whether there is more.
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
	w = &work{long: j, blocks: l.todo[:n:n]}
	l.todo = l.todo[n:]
	l.active++
	return w, len(l.todo) > 0
}

// hasBegun tells whether somebody prepares a long file, or has.
func (j *Job) hasBegun() bool {
	j.long.mu.Lock()
	defer j.long.mu.Unlock()
	return j.long.begun
}

// release ends what claim began: left is what was not fetched. err is why: the peer of q is not asked for this file any
// more. Without any other, or after an error of this node's own, the job ends.
func (r *Receiver) release(q *jobQueue, j *Job, left []int, err error) {
	l := j.long
	l.mu.Lock()
	l.active--
	l.todo = append(l.todo, left...)
	l.wake()
	if l.have == nil {
		l.begun = false // another is to prepare it
	}
	l.mu.Unlock()
	if err != nil {
		l.drop(q, err)
	}
	r.goOnLong(j)
}

// drop takes a peer's queue off the sources because of err; nil: all of them, for err is of this node's own.
func (l *longFetch) drop(q *jobQueue, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		l.err = err
	}
	if q == nil {
		l.ruined = true
	}
	l.dropped = append(l.dropped, q)
	l.sources = slices.DeleteFunc(l.sources, func(s *jobQueue) bool { return s == q || q == nil })
}

// goOnLong hands what is left of a long file to the streams, or ends it.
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
		r.repeatBlocks(j, repeats)
		return
	}
	end := idle && (whole || len(l.sources) == 0)
	if end {
		l.ended = true
	}
	err := l.err
	if whole && !l.ruined {
		err = nil
	} else if err == nil {
		err = ErrNoSource
	}
	l.mu.Unlock()
	switch {
	case end && l.seen != nil:
		r.closePrefetch(j, err)
	case end:
		disk, err := r.endFile(j, err)
		l.own.close()
		r.o.Post(func() { j.Ended(disk, err) })
	}
}

// repeatBlocks copies the blocks that occur again in a file, and goes on.
func (r *Receiver) repeatBlocks(j *Job, repeats []blockCopy) {
	missed, err := r.copyOwn(j, repeats)
	if err != nil {
		j.long.drop(nil, err)
	}
	r.release(nil, j, missed, nil)
}

// abandon deals with the long files in the queue of a peer that has left: they are asked of others, if there are.
func (r *Receiver) abandon(q *jobQueue) {
	for _, j := range q.drain() {
		j.long.drop(q, syncproto.ErrClosed)
		r.goOnLong(j)
	}
}

// prepareLong gets the block list of a long file where it did not come along, and sees which blocks are on the own disk.
// These are copied, while streams fetch the others. The error is that of the stream.
func (r *Receiver) prepareLong(q *jobQueue, f *syncproto.Fetcher, j *Job) error {
	l := j.long
	err := r.listLong(f, j)
	if err != nil {
		r.release(q, j, nil, err)
		return streamError(err)
	}
	copies, repeats, todo, err := r.matchOwn(j)
	if err != nil {
		l.drop(nil, err)
		r.release(q, j, nil, nil)
		return nil
	}
	l.mu.Lock()
	l.todo, l.repeats = todo, repeats
	l.wake()
	l.mu.Unlock()
	if len(copies) > 0 {
		r.goOnLong(j)
	}
	missed, err := r.copyOwn(j, copies)
	if err != nil {
		l.drop(nil, err)
	}
	r.release(q, j, missed, nil)
	return nil
}

// streamError returns err if it is of the stream, and not what the peer said about one file.
func streamError(err error) error {
	for _, e := range []error{syncproto.ErrGone, syncproto.ErrFailed, syncproto.ErrWrongHash} {
		if errors.Is(err, e) {
			return nil
		}
	}
	return err
}

// listLong sees to the block list.
func (r *Receiver) listLong(f *syncproto.Fetcher, j *Job) (err error) {
	own := &j.long.own
	if own.Base == nil {
		own.Base, _ = r.o.Blocks(j.Path) // without it, more is asked for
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
		j.Blocks = j.listTold()
	}
	if len(j.Blocks) == 0 {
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

// listTold returns the block list that was told as the difference to that of what stands here; nil: none was, or something else stands here.
func (j *Job) listTold() merkle.BlockList {
	told, base := j.Difference, j.long.own.Base
	if told == nil || base.Root() != told.Base {
		return nil
	}
	list, err := told.List(base, j.Count, j.Entry.Size)
	if err != nil || list.Root() != j.Entry.Content || list.Size() != j.Entry.Size {
		return nil // it is asked for
	}
	return list
}

// fetchPart fetches some blocks of a long file. The error is that of the stream.
func (r *Receiver) fetchPart(q *jobQueue, f *syncproto.Fetcher, j *Job, blocks []int) error {
	l := j.long
	wants := make([]syncproto.Want, len(blocks))
	l.mu.Lock()
	for i, n := range blocks {
		wants[i] = syncproto.Want{Path: j.Named, Content: j.Entry.Content, Offset: l.offsets[n], Block: j.Blocks[n]}
	}
	l.mu.Unlock()
	var left []int
	var refused, own error // by the peer; an error of this node
	next := 0
	err := f.Blocks(wants, func(i int, data []byte, err error) error {
		next = i + 1
		switch {
		case err != nil:
			refused = err
		case own == nil:
			if own = j.write(data, wants[i].Offset); own == nil {
				l.got(blocks[i], len(data))
				r.Received.Add(int64(len(data)))
				return nil
			}
		}
		left = append(left, blocks[i])
		return nil
	})
	left = append(left, blocks[next:]...)
	if own != nil {
		l.drop(nil, own)
	}
	if refused == nil {
		refused = err
	}
	r.release(q, j, left, refused)
	return err
}

// got notes that a block is in the temporary file, and how many bytes of it a peer has sent.
func (l *longFetch) got(block, sent int) {
	l.mu.Lock()
	l.have[block] = true
	l.fetched += int64(sent)
	l.wake()
	l.mu.Unlock()
}

// There tells how many bytes of a long file are in its temporary file, and how many peers have sent for this job.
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

// hasSome tells whether there is anything in the temporary file that is worth keeping.
func (j *Job) hasSome() bool { return j.long != nil && slices.Contains(j.long.have, true) }

// begin sets what there is to know of the blocks, before any is fetched.
func (j *Job) begin(have []bool) {
	l := j.long
	offset := int64(0)
	for _, b := range j.Blocks {
		l.offsets = append(l.offsets, offset)
		offset += int64(b.Size)
	}
	l.mu.Lock()
	l.have = have
	l.mu.Unlock()
}
