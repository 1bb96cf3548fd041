package transfer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"resonate/merkle"
	"resonate/pkg/timers"
	"resonate/syncproto"
)

const (
	chunkBlocks = 16 // blocks that a Stream fetches at a time: about 2 MiB
	chunksKept  = 8  // chunks cached in memory
	chunksAhead = 2  // chunks of read-ahead, when a file is read sequentially

	// streamTimeout is how long a Stream looks for a peer that has the content.
	streamTimeout = 3 * time.Second
	streamRetry   = 100 * time.Millisecond
)

// A Location is a peer that may have a content, and the path under which to ask for it.
type Location struct {
	Source *Source
	Path   string
}

// A Stream reads a file from peers without storing it on the disk. It is safe for concurrent use, and must be closed.
type Stream struct {
	r      *Receiver
	file   merkle.Attributes
	locate func() []Location
	ctx    context.Context
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu      sync.Mutex
	opening *chunk   // the fetch of the block list
	chunks  []*chunk // most recently used last

	// Set when opening has succeeded.
	list    merkle.BlockList
	offsets []int64 // of each chunk

	asking  sync.Mutex // held during a request to a peer
	source  *Source
	fetcher *syncproto.Fetcher
	hangUp  func() bool // stops the cancellation from closing fetcher
}

// A chunk is a run of blocks. data and err are set when done is closed.
type chunk struct {
	number int
	done   chan struct{}
	data   []byte
	err    error
}

// Stream returns a Stream of a file. locate returns where its content may be now, the likeliest place first.
func (r *Receiver) Stream(file merkle.Attributes, locate func() []Location) *Stream {
	s := &Stream{r: r, file: file, locate: locate}
	s.ctx, s.cancel = context.WithCancel(r.ctx)
	return s
}

// Close cancels all reads, and waits for the Stream's goroutines.
func (s *Stream) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.work.Wait()
}

// Open fetches the block list, unless that has been done. It fails if no peer has the content.
func (s *Stream) Open(ctx context.Context) error {
	s.mu.Lock()
	if s.opening == nil || s.opening.failed() {
		s.opening = s.begin(0, s.fetchList)
	}
	opening := s.opening
	s.mu.Unlock()
	return opening.await(ctx)
}

// OpenStart is Open for a caller that reads only the first size bytes, so that no later block is fetched. It must be
// the first call.
func (s *Stream) OpenStart(ctx context.Context, size int64) error {
	if err := s.Open(ctx); err != nil {
		return err
	}
	blocks, _ := slices.BinarySearch(offsetsOf(s.list), size)
	chunks, _ := slices.BinarySearch(s.offsets, size)
	s.list, s.offsets = s.list[:blocks], s.offsets[:chunks]
	return nil
}

// ReadAt fills p, starting at off. It returns fewer bytes only at the end of the file, or with an error.
func (s *Stream) ReadAt(ctx context.Context, p []byte, off int64) (n int, err error) {
	if err := s.Open(ctx); err != nil {
		return 0, err
	}
	for n < len(p) && off < s.file.Size {
		number, _ := slices.BinarySearch(s.offsets, off+1)
		c := s.read(number - 1)
		if err := c.await(ctx); err != nil {
			return n, err
		}
		copied := copy(p[n:], c.data[off-s.offsets[c.number]:])
		n, off = n+copied, off+int64(copied)
	}
	return n, nil
}

// read returns a chunk that is about to be read. If the one before it has been read, it fetches the next ones too.
func (s *Stream) read(number int) *chunk {
	s.mu.Lock()
	defer s.mu.Unlock()
	inOrder := slices.ContainsFunc(s.chunks, func(c *chunk) bool { return c.number == number-1 })
	c := s.chunk(number)
	for next := number + 1; inOrder && next <= number+chunksAhead && next < len(s.offsets); next++ {
		s.chunk(next)
	}
	return c
}

// chunk returns a chunk, and begins to fetch it if necessary. The caller holds the mutex.
func (s *Stream) chunk(number int) *chunk {
	var c *chunk
	if i := slices.IndexFunc(s.chunks, func(c *chunk) bool { return c.number == number }); i >= 0 {
		c = s.chunks[i]
		s.chunks = slices.Delete(s.chunks, i, i+1)
	}
	if c == nil || c.failed() {
		c = s.begin(number, s.fetchChunk)
	}
	if s.chunks = append(s.chunks, c); len(s.chunks) > chunksKept {
		s.chunks = slices.Delete(s.chunks, 0, 1)
	}
	return c
}

// begin starts a goroutine that fills a new chunk by calling fetch. The caller holds the mutex.
func (s *Stream) begin(number int, fetch func(*chunk, string) error) *chunk {
	c := &chunk{number: number, done: make(chan struct{}), err: s.ctx.Err()}
	if c.err != nil {
		close(c.done)
		return c
	}
	s.work.Go(func() {
		defer close(c.done)
		c.err = s.ask(func(path string) error { return fetch(c, path) })
	})
	return c
}

// ask tries fetch with one location after another, until it succeeds or streamTimeout has passed.
func (s *Stream) ask(fetch func(path string) error) error {
	s.asking.Lock()
	defer s.asking.Unlock()
	for waited := time.Duration(0); ; waited += streamRetry {
		err := ErrNoSource
		for _, at := range s.locate() {
			if err = s.connect(at.Source); err == nil {
				err = fetch(at.Path)
			}
			if errors.Is(err, syncproto.ErrGone) && waited%time.Second == 0 { // it may have been renamed or deleted
				if _, err = s.r.Search(at.Source, at.Path, s.file); err == nil {
					err = fetch(at.Path)
				}
			}
			if err == nil {
				return nil
			}
			if streamError(err) != nil {
				s.source = nil
			}
		}
		if waited >= streamTimeout {
			return err
		}
		if err := timers.Sleep(s.ctx, streamRetry); err != nil {
			return err
		}
	}
}

// connect points fetcher at a stream to the given source. Close closes the last such stream.
func (s *Stream) connect(to *Source) error {
	if s.source == to {
		return nil
	}
	if s.fetcher != nil && s.hangUp() {
		s.fetcher.Close()
	}
	f, _, err := s.r.connect(to)
	if s.source, s.fetcher = nil, f; err == nil {
		s.source, s.hangUp = to, context.AfterFunc(s.ctx, func() { f.Close() })
	}
	return err
}

func (s *Stream) fetchList(_ *chunk, path string) (err error) {
	if s.list, err = s.fetcher.List(path, s.file.Content, s.file.Size, nil); err != nil {
		return err
	}
	offset := int64(0)
	for blocks := range slices.Chunk(s.list, chunkBlocks) {
		s.offsets = append(s.offsets, offset)
		offset += blocks.Size()
	}
	return nil
}

func (s *Stream) fetchChunk(c *chunk, path string) error {
	blocks, offset := s.list[c.number*chunkBlocks:], s.offsets[c.number]
	blocks = blocks[:min(len(blocks), chunkBlocks)]
	wants := make([]syncproto.Want, len(blocks))
	for i, b := range blocks {
		wants[i] = syncproto.Want{Path: path, Content: s.file.Content, Offset: offset, Block: b}
		offset += int64(b.Size)
	}
	c.data = make([]byte, 0, blocks.Size())
	var refused error
	err := s.fetcher.Blocks(wants, func(_ int, data []byte, err error) error {
		c.data, refused = append(c.data, data...), cmp.Or(refused, err)
		s.r.Received.Add(int64(len(data)))
		return nil
	})
	return cmp.Or(err, refused)
}

func (c *chunk) await(ctx context.Context) error {
	select {
	case <-c.done:
		return c.err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *chunk) failed() bool {
	select {
	case <-c.done:
		return c.err != nil
	default:
		return false
	}
}
