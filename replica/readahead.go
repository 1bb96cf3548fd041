package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"resonate/folder"
	"resonate/merkle"
	"resonate/transfer"
)

// comingFrom is the size in bytes from which on a program need not wait for all of a file to read some of it.
const comingFrom = 1 << 20

// A Coming is a file that is read while it is being fetched. One that does not fit on the disk is not fetched, and is
// read from peers piece by piece. So is the rest of one whose fetch has failed.
type Coming struct {
	r      *Replica
	size   int64
	stream *transfer.Stream
	job    *transfer.Job                  // nil: it is not fetched
	ahead  atomic.Pointer[transfer.Ahead] // nil: no stream has begun with it yet
	cancel context.CancelFunc
	over   chan struct{} // closed when it is not being fetched any more
}

// errNotComing tells that the rest of a file will not come: it was changed, renamed or deleted, or no peer has it.
var errNotComing = errors.New("the file is no longer being downloaded")

// FetchAhead begins to fetch the agreed content of a path, and returns as soon as it is known what is to come. It
// returns nil if the file is here, is short, or cannot be had any more. The caller closes the Coming.
func (r *Replica) FetchAhead(ctx context.Context, path string) (*Coming, error) {
	e := r.Elsewhere(path)
	if e == nil {
		return nil, r.Fetch(ctx, path)
	}
	if r.fits(ctx, path, e.Size) {
		if c, err := r.fetchToRead(ctx, path, e); !folder.NoRoom(err) {
			return c, err
		}
	}
	c := r.newComing(path, e, func() {})
	if err := c.stream.Open(ctx); err != nil {
		c.Close()
		if now := r.Elsewhere(path); ctx.Err() == nil && (now == nil || now.Content != e.Content) {
			return r.FetchAhead(ctx, path)
		}
		r.log.Warn("a file cannot be read, because no connected machine has its content", "path", path, "cause", err)
		return nil, err
	}
	return c, nil
}

// fits reports whether a file that a program reads is to be stored: it is pinned, or fits into the cache and the disk.
func (r *Replica) fits(ctx context.Context, path string, size int64) bool {
	if free, err := r.root.Free(); err == nil && uint64(size+size/16) > free {
		return false
	}
	pinned := false
	return r.o.CacheSize == 0 || size <= r.o.CacheSize || r.loop.Do(ctx, func() { pinned = r.pins.Covers(path) }) != nil || pinned
}

// newComing returns a Coming that is not fetched.
func (r *Replica) newComing(path string, e *Elsewhere, cancel func()) *Coming {
	locate := func() (places []transfer.Location) {
		_ = r.loop.Do(r.ctx, func() { // after the end there are none
			for _, id := range slices.SortedStableFunc(slices.Values(sortedNodes(r.peers)), r.lazyLast) {
				for _, name := range r.formerNames(path) {
					places = append(places, transfer.Location{Source: r.peers[id].Source, Path: name})
				}
			}
		})
		return places
	}
	stream := r.receiver.Stream(e.Attributes, locate)
	return &Coming{r: r, size: e.Size, stream: stream, cancel: cancel, over: make(chan struct{})}
}

// fetchToRead is FetchAhead for a file that is to be stored.
func (r *Replica) fetchToRead(ctx context.Context, path string, e *Elsewhere) (*Coming, error) {
	if e.Size < comingFrom {
		return nil, r.Fetch(ctx, path)
	}
	fetching, stop := context.WithCancel(r.ctx)
	c := r.newComing(path, e, stop)
	var failed error
	err := r.loop.Do(ctx, func() {
		r.loop.Go(func() {
			failed = r.Fetch(fetching, path)
			close(c.over) // from now on nobody asks
			c.hangUp()
		})
	})
	if err != nil {
		c.Close()
		return nil, err
	}
	tick := time.NewTicker(awaitStep)
	defer tick.Stop()
	for {
		select {
		case <-c.over:
			c.Close()
			return nil, failed
		case <-ctx.Done():
			c.Close()
			return nil, context.Cause(ctx)
		case <-tick.C:
			if err := c.begin(path, e.Content); err != nil {
				c.Close()
				return nil, err
			}
			if c.job != nil {
				return c, nil
			}
		}
	}
}

// begin opens the file that is being put together, if somebody has begun with it.
func (c *Coming) begin(path string, content merkle.Hash) error {
	var job *transfer.Job
	err := c.r.loop.Do(c.r.ctx, func() {
		if queue := c.r.at(path).incoming; len(queue) > 0 && queue[0].fetching && queue[0].theirs.Content == content {
			job = queue[0].job
		}
	})
	if err != nil || !job.IsLong() {
		return err
	}
	if a := c.r.receiver.ReadAhead(job); a != nil {
		c.job = job
		c.ahead.Store(a)
	}
	if c.Over() {
		c.hangUp()
	}
	return nil
}

// File is what is here of the file, open for reading until Close. It is nil if the file is not fetched.
func (c *Coming) File() *os.File {
	if a := c.ahead.Load(); a != nil {
		return a.File
	}
	return nil
}

// ReadAt reads a part of the file from peers. It returns fewer bytes only at the end of the file, or with an error.
func (c *Coming) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	return c.stream.ReadAt(ctx, p, off)
}

// Size is what the file will have.
func (c *Coming) Size() int64 { return c.size }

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
	for c.job != nil {
		over := c.Over() // first: the last block may come, and the fetch end, right after Want
		blocks, lacks, came := c.ahead.Load().Want(offset, size)
		switch {
		case !lacks:
			return nil
		case over:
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
	return errNotComing
}

// begun fetches blocks that no other stream is fetching. It returns a channel that is closed when that has ended.
func (c *Coming) begun(blocks []int) <-chan struct{} {
	done := make(chan struct{})
	err := c.r.loop.Do(c.r.ctx, func() {
		p := c.source()
		c.r.loop.Go(func() {
			defer close(done)
			if p == nil && !c.Over() {
				time.Sleep(awaitStep) // another may connect
			}
			c.ahead.Load().Ask(p, blocks)
		})
	})
	if err != nil {
		close(done) // as all ends
	}
	return done
}

// source returns the nearest peer that is asked for the file; nil: there is none.
func (c *Coming) source() (nearest *transfer.Source) {
	for _, p := range c.r.peers {
		if c.job.Asks(p.Source) && (nearest == nil || p.Link.RTT() < nearest.RTT()) {
			nearest = p.Source
		}
	}
	return nearest
}

// hangUp ends the stream over which blocks are asked for, if there is one.
func (c *Coming) hangUp() {
	if a := c.ahead.Load(); a != nil {
		a.HangUp()
	}
}

// Close ends the reading, and the fetch that it has asked for. The goroutine that runs Fetch closes the stream, once
// that is not in use.
func (c *Coming) Close() {
	c.cancel()
	c.stream.Close()
	if f := c.File(); f != nil {
		f.Close() // was only read
	}
}
