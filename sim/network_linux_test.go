package sim

import (
	"context"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"resonate/locking"
	"resonate/locking/desk"
	"resonate/members"
	"resonate/merkle"
	"resonate/replica"
)

// A cable joins two nodes. It carries one session after the other, while both run and it is not cut.
type cable struct {
	a, b  *node
	delay time.Duration // one way

	mu       sync.Mutex
	cutUntil time.Time
	end      context.CancelFunc // of the last session; nil: there was none
}

// cut ends the session, and allows no other for a time. What is on its way is lost.
func (w *cable) cut(length time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cutUntil = time.Now().Add(length)
	if w.end != nil {
		w.end()
	}
}

func (w *cable) run(ctx context.Context, d *dice) {
	for sleep(ctx.Done(), d.upTo(200*time.Millisecond)) {
		session, end := context.WithCancel(ctx)
		w.mu.Lock()
		whole := time.Now().After(w.cutUntil)
		w.end = end
		w.mu.Unlock()
		if a, b := w.a.daemon.Load(), w.b.daemon.Load(); whole && a.ctx.Err() == nil && b.ctx.Err() == nil {
			w.serve(session, end, a, b)
		}
		end()
	}
}

// serve returns when the session has ended at both nodes.
func (w *cable) serve(ctx context.Context, end context.CancelFunc, a, b *daemon) {
	atA := &link{ctx: ctx, own: a, delay: w.delay, blocks: make(chan *stream)}
	atB := &link{ctx: ctx, own: b, delay: w.delay, blocks: make(chan *stream), other: atA}
	atA.other = atB
	atA.control, atB.control = atA.streams()
	var both sync.WaitGroup
	for _, l := range []*link{atA, atB} {
		both.Go(func() {
			defer end()
			defer context.AfterFunc(l.own.ctx, end)()
			_ = l.own.replica.Serve(ctx, l) // a session that is refused is tried again
		})
	}
	both.Wait()
}

// A link is one end of a session.
type link struct {
	ctx     context.Context // ends with the session
	own     *daemon
	other   *link
	delay   time.Duration
	control *stream
	blocks  chan *stream // that the other end has opened
}

var _ replica.Link = (*link)(nil)

func (l *link) Peer() merkle.NodeID                 { return l.other.own.replica.Node() }
func (l *link) Key() members.Key                    { return l.other.own.replica.Members().Key() }
func (l *link) Addr() string                        { return "cable" }
func (l *link) Control() io.ReadWriteCloser         { return l.control }
func (l *link) RTT() time.Duration                  { return 2 * l.delay }
func (l *link) Room() int                           { return math.MaxInt }
func (l *link) Keepalives() (sent, received uint64) { return 0, 0 }

func (l *link) OpenBlocks(ctx context.Context) (io.ReadWriteCloser, error) {
	near, far := l.streams()
	select {
	case l.other.blocks <- far:
		return near, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (l *link) AcceptBlocks(ctx context.Context) (io.ReadWriteCloser, error) {
	select {
	case s := <-l.blocks:
		return s, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// openLocks is a desk.Opener.
func (l *link) openLocks(_ context.Context, kind desk.Kind) (io.ReadWriteCloser, error) {
	if err := l.ctx.Err(); err != nil {
		return nil, err
	}
	near, far := l.streams()
	go l.other.own.desk.Accept(l.ctx, locking.NodeID(l.other.Peer()), kind, far) // synctest waits for it
	return near, nil
}

// A stream is one end of a pipe with a delay. The other end learns of a close after all that was sent before it.
type stream struct {
	link   *link
	in     chan packet
	unread []byte
	closed <-chan struct{}
	close  context.CancelFunc
	other  *stream
}

type packet struct {
	due  time.Time
	data []byte
}

// window is how many packets may be on their way in a stream.
const window = 64

func (l *link) streams() (near, far *stream) {
	near, far = l.newStream(), l.other.newStream()
	near.other, far.other = far, near
	return near, far
}

func (l *link) newStream() *stream {
	ctx, cancel := context.WithCancel(l.ctx)
	return &stream{link: l, in: make(chan packet, window), closed: ctx.Done(), close: cancel}
}

func (s *stream) Read(p []byte) (int, error) {
	if len(s.unread) == 0 {
		select {
		case next := <-s.in:
			if !sleep(s.closed, time.Until(next.due)) {
				return 0, io.EOF
			}
			s.unread = next.data
		case <-s.closed:
			return 0, io.EOF
		}
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

func (s *stream) Write(p []byte) (int, error) {
	select {
	case s.other.in <- packet{time.Now().Add(s.link.delay), slices.Clone(p)}:
		return len(p), nil
	case <-s.closed:
		return 0, io.ErrClosedPipe
	}
}

func (s *stream) Close() error {
	s.close()
	time.AfterFunc(s.link.delay+1, s.other.close)
	return nil
}
