package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// comingFrom is the size in bytes from which on a program need not wait for all of a file to read some of it.
const comingFrom = 1 << 20

// A Coming is a file that is being fetched, and is read meanwhile: what a program wants is asked for at once, over a
// stream of its own.
type Coming struct {
	r      *Replica
	file   *os.File // where it is put together: once it is here, the very one that stands at the path
	job    *fetchJob
	cancel context.CancelFunc
	over   chan struct{} // closed when it is not being fetched any more

	mu      sync.Mutex // held by who asks a peer
	peer    *peer
	fetcher *syncproto.Fetcher
}

// errNotComing tells that the rest of a file does not come any more: it was changed, renamed or deleted, or nobody has
// it.
var errNotComing = errors.New("the file is not being fetched any more")

// FetchAhead begins to fetch what is agreed of a path, and returns as soon as it is known what is to come; nil: it is
// here, or short, or nothing of it is to be had any more. Who gets a Coming closes it.
func (r *Replica) FetchAhead(ctx context.Context, path string) (*Coming, error) {
	e := r.Elsewhere(path)
	if e == nil || e.Size < comingFrom {
		return nil, r.Fetch(ctx, path)
	}
	fetching, cancel := context.WithCancel(r.ctx)
	c := &Coming{r: r, cancel: cancel, over: make(chan struct{})}
	var failed error
	err := r.do(ctx, func() {
		r.workers.Go(func() {
			failed = r.Fetch(fetching, path)
			close(c.over) // from now on nobody asks
			c.mu.Lock()
			defer c.mu.Unlock()
			c.hangUp()
		})
	})
	if err != nil {
		cancel()
		return nil, err
	}
	tick := time.NewTicker(awaitStep)
	defer tick.Stop()
	for {
		select {
		case <-c.over:
			cancel()
			return nil, failed
		case <-ctx.Done():
			cancel()
			return nil, context.Cause(ctx)
		case <-tick.C:
			if err := c.begin(path, e.Content); err != nil {
				cancel()
				return nil, err
			}
			if c.file != nil {
				return c, nil
			}
		}
	}
}

// begin opens the file that is being put together, if somebody has begun with it.
func (c *Coming) begin(path string, content merkle.Hash) error {
	var job *fetchJob
	err := c.r.do(c.r.ctx, func() {
		if queue := c.r.at(path).incoming; len(queue) > 0 && queue[0].fetching && queue[0].theirs.Content == content {
			job = queue[0].job
		}
	})
	if err != nil || job == nil || job.long == nil || !job.long.enter() {
		return err
	}
	file, err := c.r.root.OpenFile(job.temp + folder.Partial)
	if err == nil {
		c.file, c.job = file, job
	}
	c.r.release(nil, job, nil, nil)
	return nil
}

// enter has a long file not be ended until release, if it was prepared and is not complete.
func (l *longFetch) enter() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.have == nil || l.ended {
		return false
	}
	l.active++
	return true
}

// File is what is here of the file, open for reading. Close ends that.
func (c *Coming) File() *os.File { return c.file }

// Size is what the file will have.
func (c *Coming) Size() int64 { return c.job.entry.Size }

// Over tells whether the file is not being fetched any more. If it has come, it is the one at its path.
func (c *Coming) Over() bool {
	select {
	case <-c.over:
		return true
	default:
		return false
	}
}

// Await returns when so many bytes from an offset on are in the file, or cannot come any more.
func (c *Coming) Await(ctx context.Context, offset, size int64) error {
	for {
		blocks, lacks, came := c.job.long.want(offset, size)
		switch {
		case !lacks:
			return nil
		case c.Over():
			return errNotComing
		case len(blocks) > 0:
			came = c.begun(blocks)
		}
		select {
		case <-came:
		case <-c.over:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// begun has blocks fetched that nobody else is at, and returns what is closed when that has ended.
func (c *Coming) begun(blocks []int) <-chan struct{} {
	done := make(chan struct{})
	err := c.r.do(c.r.ctx, func() {
		p := c.source()
		c.r.workers.Go(func() {
			defer close(done)
			c.ask(p, blocks)
		})
	})
	if err != nil {
		close(done) // as all ends
	}
	return done
}

// source returns the nearest peer that is asked for the file; nil: there is none.
func (c *Coming) source() (nearest *peer) {
	l := c.job.long
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range c.r.peers {
		if slices.Contains(l.sources, p.jobs) && (nearest == nil || p.link.RTT() < nearest.link.RTT()) {
			nearest = p
		}
	}
	return nearest
}

// ask fetches blocks from a peer.
func (c *Coming) ask(p *peer, blocks []int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Over() {
		c.r.release(nil, c.job, blocks, nil)
		return
	}
	if p == nil {
		time.Sleep(awaitStep) // another may connect
		c.r.release(nil, c.job, blocks, nil)
		return
	}
	if c.fetcher == nil || c.peer != p {
		c.hangUp()
		stream, err := p.open()
		if err != nil {
			c.r.release(p.jobs, c.job, blocks, err)
			return
		}
		c.peer, c.fetcher = p, syncproto.NewFetcher(&patientStream{ReadWriteCloser: stream, peer: p, limit: c.r.silence})
		c.fetcher.Plain = p.here()
	}
	if c.r.fetchPart(p.jobs, c.fetcher, c.job, blocks) != nil {
		c.hangUp()
	}
}

// hangUp ends the stream over which blocks are asked for, if there is one. The caller holds the mutex.
func (c *Coming) hangUp() {
	if c.fetcher != nil {
		c.fetcher.Close()
		c.fetcher = nil
	}
}

// Close ends the reading. What has not come by then does not come for that. The stream is closed by who has it fetched,
// once it is not in use.
func (c *Coming) Close() {
	c.cancel()
	c.file.Close() // was only read
}

// want takes those blocks between two places of a long file that are not here and that nobody is at, for release to end
// that. lacks tells whether any is not here. Where others are at all of them, came is closed when something has come.
func (l *longFetch) want(offset, size int64) (taken []int, lacks bool, came <-chan struct{}) {
	l.mu.Lock()
	defer l.mu.Unlock()
	first, _ := slices.BinarySearch(l.offsets, offset+1)
	end, _ := slices.BinarySearch(l.offsets, offset+size)
	wanted := func(i int) bool { return i >= first-1 && i < end && !l.have[i] }
	for i := max(first-1, 0); i < end; i++ {
		lacks = lacks || wanted(i)
	}
	if !lacks || l.ended {
		return nil, lacks, nil
	}
	for _, i := range l.todo {
		if wanted(i) {
			taken = append(taken, i)
		}
	}
	for _, c := range l.repeats { // which would be copied when all others are here
		if wanted(c.block) {
			taken = append(taken, c.block)
		}
	}
	if len(taken) > 0 {
		l.todo = slices.DeleteFunc(slices.Clone(l.todo), wanted)
		l.repeats = slices.DeleteFunc(slices.Clone(l.repeats), func(c blockCopy) bool { return wanted(c.block) })
		l.active++
		return taken, true, nil
	}
	if l.came == nil {
		l.came = make(chan struct{})
	}
	return nil, true, l.came
}

// wake tells who waits that blocks have come, or that nobody is at some. The caller holds the mutex.
func (l *longFetch) wake() {
	if l.came != nil {
		close(l.came)
		l.came = nil
	}
}
