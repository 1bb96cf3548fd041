// Package partial lets a program read a file of a lazy node while that is being downloaded. A file that does not fit on
// the disk is not downloaded, and is read from peers piece by piece. So is the rest of one whose download has failed.
package partial

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync/atomic"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/engine/state/loop"

	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/merkle"
)

// minPartialSize is the size in bytes from which a program can read a file before all of it has arrived.
const minPartialSize = 1 << 20

// A Host is what a Reader needs of its replica.
type Host interface {
	// Missing returns the attributes of a file that is not downloaded, or nil. The loop does not call it.
	Missing(path string) *merkle.Attributes
	// Fits reports whether such a file is to be stored. The loop does not call it.
	Fits(ctx context.Context, path string, size int64) bool
	// Fetch returns when the file is downloaded. The loop does not call it.
	Fetch(ctx context.Context, path string) error
	// FetchBehind is Fetch for a file that is read meanwhile. It may end with ErrEdited.
	FetchBehind(ctx context.Context, path string) error
	// Job returns the running download of a content to a path, or nil. The loop calls it.
	Job(path string, content merkle.Hash) *transfer.Job
	// Locations returns where peers may have a file, the best first. The loop calls it.
	Locations(path string) []transfer.Location
}

// ErrEdited reports that a download was given up for a peer's newer version of the file.
var ErrEdited = errors.New("a peer has edited the file")

// A Reader opens the partial files of one replica.
type Reader struct {
	Loop     *loop.Loop
	Sessions *session.Manager
	Receiver *transfer.Receiver
	Host     Host
	Log      *slog.Logger
}

// Open begins to download the synced content of a path, and returns as soon as it can be read. It returns nil if the
// file is already here, is small, or can no longer be fetched. The caller closes the Download.
func (r *Reader) Open(ctx context.Context, path string) (*Download, error) {
	e := r.Host.Missing(path)
	if e == nil {
		return nil, r.Host.Fetch(ctx, path)
	}
	if r.Host.Fits(ctx, path, e.Size) {
		switch c, err := r.fetchToRead(ctx, path, e); {
		case errors.Is(err, ErrEdited):
			return r.Open(ctx, path)
		case !folder.NoRoom(err):
			return c, err
		}
	}
	c := r.newDownload(path, e, func() {})
	if err := c.stream.Open(ctx); err != nil {
		c.Close()
		if now := r.Host.Missing(path); ctx.Err() == nil && (now == nil || now.Content != e.Content) {
			return r.Open(ctx, path)
		}
		r.Log.Warn("a file cannot be read, because no connected machine has its content", "path", path, "cause", err)
		return nil, err
	}
	return c, nil
}

// CopyStart writes the first size bytes of the file e at a path to an empty file. It fetches no others.
func (r *Reader) CopyStart(ctx context.Context, path string, e *merkle.Attributes, size int64, to *os.File) error {
	c := r.newDownload(path, e, func() {})
	defer c.Close()
	if err := c.stream.OpenStart(ctx, size); err != nil {
		return err
	}
	buffer := make([]byte, min(size, 1<<20))
	for off := int64(0); off < size; off += int64(len(buffer)) {
		part := buffer[:min(int64(len(buffer)), size-off)]
		if _, err := c.ReadAt(ctx, part, off); err != nil {
			return err
		}
		if err := folder.WriteSparse(to, part, off); err != nil {
			return err
		}
	}
	return to.Truncate(size) // it may end with a hole
}

// A Download is a file that is read while it is being downloaded.
type Download struct {
	r      *Reader
	size   int64
	stream *transfer.Stream
	job    *transfer.Job                            // nil: it is not fetched
	ahead  atomic.Pointer[transfer.StreamingReader] // nil: no stream has begun with it yet
	cancel context.CancelFunc
	over   chan struct{} // closed when it is not being fetched any more
}

// errNotDownloading reports that the rest of a file will not come: it was changed, renamed or deleted, or no peer has
// it.
var errNotDownloading = errors.New("the file is no longer being downloaded")

// newDownload returns a Download that is not fetched.
func (r *Reader) newDownload(path string, e *merkle.Attributes, cancel func()) *Download {
	locate := func() (places []transfer.Location) {
		_ = r.Loop.Do(r.Loop.Context(), func() { places = r.Host.Locations(path) }) // a stopped replica has none
		return places
	}
	stream := r.Receiver.Stream(*e, locate)
	return &Download{r: r, size: e.Size, stream: stream, cancel: cancel, over: make(chan struct{})}
}

// fetchToRead is Open for a file that is to be stored.
func (r *Reader) fetchToRead(ctx context.Context, path string, e *merkle.Attributes) (*Download, error) {
	if e.Size < minPartialSize {
		return nil, r.Host.Fetch(ctx, path)
	}
	fetching, stop := context.WithCancel(r.Loop.Context())
	c := r.newDownload(path, e, stop)
	var failed error
	err := r.Loop.Do(ctx, func() {
		r.Loop.Go(func() {
			failed = r.Host.FetchBehind(fetching, path)
			close(c.over) // no more blocks are requested
			c.hangUp()
		})
	})
	for err == nil && c.job == nil {
		select {
		case <-c.over:
			c.Close()
			return nil, failed
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-time.After(loop.PollInterval):
			err = c.begin(path, e.Content)
		}
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// begin opens the temporary file of the download, if that has started.
func (c *Download) begin(path string, content merkle.Hash) error {
	var job *transfer.Job
	err := c.r.Loop.Do(c.r.Loop.Context(), func() { job = c.r.Host.Job(path, content) })
	if err != nil || !job.IsLong() {
		return err
	}
	if a := c.r.Receiver.ReadAhead(job); a != nil {
		c.job = job
		c.ahead.Store(a)
	}
	if c.Over() {
		c.hangUp()
	}
	return nil
}

// File returns the partial file, open for reading until Close. It returns nil if the file is not being downloaded.
func (c *Download) File() *os.File {
	if a := c.ahead.Load(); a != nil {
		return a.File
	}
	return nil
}

// ReadAt reads a part of the file from peers. It returns fewer bytes only at the end of the file, or with an error.
func (c *Download) ReadAt(ctx context.Context, p []byte, off int64) (int, error) {
	return c.stream.ReadAt(ctx, p, off)
}

// Size returns the size of the complete file.
func (c *Download) Size() int64 { return c.size }

// Over reports whether the download has ended. If it succeeded, the file is now at its path.
func (c *Download) Over() bool {
	select {
	case <-c.over:
		return true
	default:
		return false
	}
}

// Await returns when size bytes at offset are in the file, or can no longer arrive.
func (c *Download) Await(ctx context.Context, offset, size int64) error {
	for c.job != nil {
		over := c.Over() // first: the last block may come, and the fetch end, right after Want
		blocks, lacks, came := c.ahead.Load().Want(offset, size)
		if len(blocks) > 0 { // the job cannot end while they are claimed, also if this reader has given it up
			came = c.begun(blocks)
		}
		switch {
		case !lacks:
			return nil
		case over:
			return errNotDownloading
		}
		select {
		case <-came:
		case <-c.over:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return errNotDownloading
}

// begun fetches blocks that no other stream is fetching. It returns a channel that is closed when that has ended.
func (c *Download) begun(blocks []int) <-chan struct{} {
	done := make(chan struct{})
	err := c.r.Loop.Do(c.r.Loop.Context(), func() {
		p := c.source()
		c.r.Loop.Go(func() {
			defer close(done)
			if p == nil && !c.Over() {
				time.Sleep(loop.PollInterval) // another may connect
			}
			c.ahead.Load().Ask(p, blocks)
		})
	})
	if err != nil {
		close(done) // the replica is stopping
	}
	return done
}

// source returns the nearest peer that is asked for the file; nil: there is none.
func (c *Download) source() (nearest *transfer.Source) {
	for _, p := range c.r.Sessions.Peers() {
		if c.job.Asks(p.Source) && (nearest == nil || p.Link.RTT() < nearest.RTT()) {
			nearest = p.Source
		}
	}
	return nearest
}

// hangUp closes the stream on which blocks are requested, if there is one.
func (c *Download) hangUp() {
	if a := c.ahead.Load(); a != nil {
		a.HangUp()
	}
}

// Close ends the reading, and the fetch that it has asked for. The goroutine that runs Fetch closes the stream, once
// that is not in use.
func (c *Download) Close() {
	c.cancel()
	c.stream.Close()
	if f := c.File(); f != nil {
		f.Close() // was only read
	}
}
