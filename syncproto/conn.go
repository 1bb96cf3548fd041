package syncproto

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/merkle"
)

const (
	maxQueued = 64 << 20  // queued bytes above which the peer counts as too slow
	lowQueued = 256 << 10 // queued bytes below which the owner should send more

	// closeWait limits how long Close waits for the queue to drain, and how long the peer's last messages can still be
	// read after a write has failed.
	closeWait = time.Second
)

// A Conn is one side of a control stream. Messages arrive in the order in which Send was called. Receive is for one
// goroutine; everything else is safe for concurrent use. A Conn must be closed.
type Conn struct {
	// These may be nil. Set them before the first Send.
	Plain func() bool // reports that compression is not worthwhile
	Line  Line

	stream   io.ReadWriteCloser
	reader   *frameReader
	greeted  bool        // the first frame was received; used only by Receive
	packs    atomic.Bool // the peer's Hello has Packed set
	shortens atomic.Bool // and ShortRoots
	rootsIn  rootHistory // used only by Receive

	drained   chan struct{}
	closing   chan struct{} // Close was called
	done      chan struct{} // the writer has exited, and the stream is closed
	running   sync.WaitGroup
	closeOnce sync.Once // closes stream

	messagesSent, bytesSent, messagesReceived, bytesReceived atomic.Uint64

	mu       sync.Mutex
	ready    sync.Cond // signals a change of chunks or err
	chunks   [][]byte  // frames waiting to be written, concatenated
	queued   int       // bytes in chunks or being written
	contents int       // of those, the bytes up to the end of the last message that has contents of files
	paused   bool      // the writer is to see whether its burst has ended
	rootsOut rootHistory
	gain     gainMeter
	begun    bool  // something was sent
	err      error // why nothing more can be sent
}

// Counts are the traffic totals of a Conn. Messages count as sent when queued, bytes when written.
type Counts struct {
	MessagesSent, BytesSent, MessagesReceived, BytesReceived uint64
}

// NewConn returns a Conn that owns stream. Closing the stream must eventually unblock its reads and writes.
func NewConn(stream io.ReadWriteCloser) *Conn {
	c := &Conn{
		stream:  stream,
		drained: make(chan struct{}, 1),
		closing: make(chan struct{}),
		done:    make(chan struct{}),
	}
	c.ready.L = &c.mu
	c.reader = newFrameReader(countingReader{stream, &c.bytesReceived})
	c.running.Go(c.write)
	return c
}

type countingWriter struct {
	io.Writer
	n *atomic.Uint64
}

func (w countingWriter) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	w.n.Add(uint64(n))
	return n, err
}

type countingReader struct {
	io.Reader
	n *atomic.Uint64
}

func (r countingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	r.n.Add(uint64(n))
	return n, err
}

// Send queues m and returns at once. The first message should be the Hello, since the first frame has a lower size
// limit. A malformed or oversized (TooLong) message is rejected, and c stays usable. Other errors are final: errSlow if
// more than 64 MiB would be queued, ErrClosed after Close, or the error of a failed write.
func (c *Conn) Send(m Message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	if _, unknown := newControl(m.kind()).(*Unknown); unknown {
		return fmt.Errorf("send %v: not a message of control streams", m.kind())
	}
	limit := MaxFrame
	if !c.begun {
		limit = maxHello
	}
	if root, ok := m.(*Root); ok && c.shortens.Load() {
		m = c.rootsOut.shorten(root)
	}
	frame, err := appendFrame(takeBuffer(), m, limit)
	if err != nil {
		c.rootsOut = rootHistory{} // the next one is sent whole
		return fmt.Errorf("send: %w", err)
	}
	if c.queued+len(frame) > maxQueued {
		c.err = errSlow
		c.running.Go(c.closeStream) // may block; stops the writer
		return c.err
	}
	c.begun = true
	c.enqueue(frame)
	if list, ok := m.(*Announcements); ok && slices.ContainsFunc(list.List, hasContents) {
		c.contents = c.queued
	}
	c.messagesSent.Add(1)
	return nil
}

func hasContents(a Announcement) bool { return len(a.Data)+len(a.Contents) > 0 }

// enqueue appends frame to the queue, and takes over its buffer. Small frames share a chunk, and so a single write.
func (c *Conn) enqueue(frame []byte) {
	switch last := len(c.chunks) - 1; {
	case len(frame) > streamBuffer:
		c.chunks = append(c.chunks, frame)
	case last >= 0 && len(c.chunks[last])+len(frame) <= streamBuffer:
		c.chunks[last] = append(c.chunks[last], frame...)
		releaseBuffer(frame)
	default:
		c.chunks = append(c.chunks, bytes.Clone(frame))
		releaseBuffer(frame)
	}
	c.queued += len(frame)
	c.ready.Signal()
}

// write is the writer goroutine. Frames queued during one write go out together with the next.
func (c *Conn) write() {
	defer close(c.done)
	defer c.closeStream()
	p := newPacker(countingWriter{c.stream, &c.bytesSent}, MaxFrame)
	defer p.rest()
	pause := time.AfterFunc(burstPause, c.pause)
	defer pause.Stop()
	for {
		chunk, bare, more := c.nextChunk()
		if !more {
			return
		}
		var err error
		switch {
		case chunk != nil:
			p.line, p.bare = c.Line, bare
			err = p.write(chunk, len(chunk) >= minPacked && c.packs.Load() && (c.Plain == nil || !c.Plain()))
		case p.open && time.Since(p.last) >= burstPause:
			p.rest()
			end, _ := appendFrame(nil, &packed{}, MaxFrame)
			err = p.write(end, false)
		}
		if err != nil {
			c.failed(err)
			return
		}
		if p.open {
			pause.Reset(burstPause - time.Since(p.last))
		}
		c.wrote(len(chunk))
		releaseBuffer(chunk)
	}
}

// pause wakes the writer.
func (c *Conn) pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.paused = true
	c.ready.Signal()
}

// nextChunk waits for something to write. It returns nil after a call of pause, and false when there will be nothing
// more. bare says that the chunk has no contents of files.
func (c *Conn) nextChunk() (chunk []byte, bare, more bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.chunks) == 0 {
		if c.err != nil {
			return nil, false, false
		}
		if c.paused {
			c.paused = false
			return nil, false, true
		}
		c.ready.Wait()
	}
	chunk = c.chunks[0]
	c.chunks[0] = nil
	c.chunks = c.chunks[1:]
	return chunk, c.contents == 0, true
}

func (c *Conn) wrote(n int) {
	c.mu.Lock()
	before := c.queued
	c.queued -= n
	c.contents = max(0, c.contents-n)
	after := c.queued
	c.gain.wrote(n, c.bytesSent.Load())
	c.mu.Unlock()
	if before >= lowQueued && after < lowQueued {
		select {
		case c.drained <- struct{}{}:
		default:
		}
	}
}

// failed records a write error. It keeps the stream open briefly, because a peer that hung up may have sent a reason.
func (c *Conn) failed(err error) {
	c.mu.Lock()
	c.err = cmp.Or(c.err, fmt.Errorf("write to peer: %w", err))
	c.mu.Unlock()
	select {
	case <-c.closing:
	case <-time.After(closeWait):
	}
}

func (c *Conn) closeStream() {
	c.closeOnce.Do(func() { _ = c.stream.Close() }) // an error cannot be handled here
}

// Queued returns how many bytes are not yet written.
func (c *Conn) Queued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queued
}

// Drained returns a channel that receives a value when Queued falls below 256 KiB. It buffers one value.
func (c *Conn) Drained() <-chan struct{} { return c.drained }

// Counts returns the traffic totals of c.
func (c *Conn) Counts() Counts {
	return Counts{
		c.messagesSent.Load(), c.bytesSent.Load(),
		c.messagesReceived.Load(), c.bytesReceived.Load(),
	}
}

// Receive returns the next message, which may be an *Unknown. The error is io.EOF if the peer closed the stream between
// two messages. If this side closed it, the error is the one that Send would return. Close c after any error.
func (c *Conn) Receive() (Message, error) {
	next, limit := c.reader.nextUnpacked, MaxFrame
	if !c.greeted {
		next, limit = c.reader.next, maxHello
	}
	frame, err := next(limit)
	if err != nil {
		return nil, c.cause(err)
	}
	m, err := decode(frame, newControl)
	if err != nil {
		return nil, err
	}
	if hello, ok := m.(*Hello); ok && !c.greeted {
		c.packs.Store(hello.Packed)
		c.shortens.Store(hello.ShortRoots)
	}
	if root, ok := m.(*Root); ok {
		if err := c.rootsIn.expand(root); err != nil {
			return nil, err
		}
	}
	c.greeted = true
	c.messagesReceived.Add(1)
	return m, nil
}

// cause returns the underlying reason for the read error err: this side may have closed the stream itself.
func (c *Conn) cause(err error) error {
	if _, long := errors.AsType[*TooLong](err); long || errors.Is(err, merkle.ErrFormat) {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	ours := errors.Is(c.err, ErrClosed) || errors.Is(c.err, errSlow)
	if c.err != nil && (ours || err != io.EOF) {
		return c.err
	}
	return err
}

// Close stops the writer, closes the stream and unblocks Receive. It waits up to a second for queued messages, such as
// a final Bye, to be written. It always returns nil, and may be called more than once.
func (c *Conn) Close() error {
	c.mu.Lock()
	c.err = cmp.Or(c.err, ErrClosed)
	select {
	case <-c.closing:
	default:
		close(c.closing)
	}
	c.ready.Signal()
	c.mu.Unlock()

	select {
	case <-c.done:
	case <-time.After(closeWait):
		c.closeStream()
	}
	c.running.Wait()
	return nil
}
