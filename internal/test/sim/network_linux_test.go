package sim

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"resonate/internal/engine/replica"
	"resonate/internal/network/members"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// A cable joins two nodes. It carries one session after the other, while both run and it is not cut.
type cable struct {
	a, b         *node
	delay        time.Duration // one way
	cutUntil     time.Time
	stalledUntil time.Time
	sent         int                // bytes, both ways
	end          context.CancelFunc // of the last session; nil: there was none
	since        time.Time          // when the session began; zero: there is none
	parted       bool               // no session begins
	begun        func()             // is called when a session begins; may be nil
	guest        *guest             // that is at end b; nil: both are members
}

// cut ends the session, and allows no other for a time. What is on its way is lost.
func (w *cable) cut(length time.Duration) {
	w.cutUntil = time.Now().Add(length)
	if w.end != nil {
		w.end()
	}
}

// stall lets nothing arrive for a time. The session lasts, and neither node is notified.
func (w *cable) stall(length time.Duration) { w.stalledUntil = time.Now().Add(length) }

// carry waits until what was sent at some time arrives. It returns false if done is closed first.
func (w *cable) carry(done <-chan struct{}, sent time.Time) bool {
	for {
		left := max(time.Until(sent.Add(w.delay)), time.Until(w.stalledUntil))
		if left <= 0 {
			return true
		}
		if !sleep(done, left) {
			return false
		}
	}
}

// redialTime is how long nodes take at most to meet, once they can.
const redialTime = 200 * time.Millisecond

func (w *cable) run(ctx context.Context) {
	for sleep(ctx.Done(), upTo(redialTime)+min(w.downTime(), 10*time.Second)) {
		if w.parted || w.a.alone || w.b.alone {
			continue
		}
		if a, b := w.a.daemon, w.b.daemon; w.downTime() == 0 && a.serving && b.serving && w.sharesFolderID() && w.guest.isTrustedBy(w.a) {
			var session context.Context
			session, w.end = context.WithCancel(ctx)
			if w.begun != nil {
				w.begun()
			}
			w.since = time.Now()
			w.serve(session, a, b)
			w.since = time.Time{}
			w.end()
		}
	}
}

// sharesFolderID reports whether both nodes have the folder's ID, or one without a store can get it from the other.
func (w *cable) sharesFolderID() bool {
	gives := func(from, to *node) bool { return from.hasFolderID && (to.hasFolderID || to.noStore) }
	return gives(w.a, w.b) || gives(w.b, w.a)
}

// downTime tells for how long no session can begin, as far as that is known now.
func (w *cable) downTime() time.Duration {
	return max(0, time.Until(w.cutUntil), time.Until(w.stalledUntil), time.Until(w.a.downUntil), time.Until(w.b.downUntil))
}

// serve returns when the session has ended at both nodes.
func (w *cable) serve(ctx context.Context, a, b *daemon) {
	atA, atB := w.newLink(ctx, a), w.newLink(ctx, b)
	atA.node, atB.node = w.a, w.b
	atA.other, atB.other = atB, atA
	atA.control, atB.control = atA.streams()
	var both sync.WaitGroup
	for _, l := range []*link{atA, atB} {
		both.Go(func() { l.own.on(l.serve) })
	}
	both.Wait()
}

func (w *cable) newLink(ctx context.Context, own *daemon) *link {
	l := &link{cable: w, own: own, blocks: make(chan *stream)}
	l.ctx, l.end = context.WithCancel(ctx)
	return l
}

// serve runs one end of the session. The other end learns that it is over after all that was sent before.
func (l *link) serve() {
	defer context.AfterFunc(l.own.ctx, l.end)()
	if g := l.cable.guest; g != nil && g.rogue && l.own == g.daemon {
		l.control = g.tamper(l)
	}
	_ = l.own.replica.Serve(l.ctx, l) // a session that is refused is tried again
	l.end()
	if peer := l.other.own; l.own.lockService != nil && peer.killed && oneIn(2) { // else it has not found out
		l.own.lockService.Crashed(locking.NodeID(l.Peer()))
	}
	l.cable.carry(l.other.ctx.Done(), time.Now().Add(1))
	l.other.end()
}

// A link is one end of a session.
type link struct {
	ctx     context.Context // ends with the session, at this end
	end     context.CancelFunc
	node    *node
	own     *daemon
	other   *link
	cable   *cable
	control io.ReadWriteCloser
	met     bool         // the replica has called Met
	blocks  chan *stream // that the other end has opened
}

var _ replica.Link = (*link)(nil)

func (l *link) Peer() merkle.NodeID                 { return l.other.own.replica.Node() }
func (l *link) Key() members.Key                    { return l.other.own.replica.Members().Key() }
func (l *link) Addr() string                        { return "cable" }
func (l *link) Control() io.ReadWriteCloser         { return l.control }
func (l *link) RTT() time.Duration                  { return 2 * l.cable.delay }
func (l *link) Room() int                           { return math.MaxInt }
func (l *link) RecvLimited() bool                   { return l.node.recvLimit != nil }
func (l *link) Keepalives() (sent, received uint64) { return 0, 0 }

func (l *link) OpenBlocks(ctx context.Context) (io.ReadWriteCloser, error) {
	local, remote := l.streams()
	local.bulk, remote.bulk = true, true
	select {
	case l.other.blocks <- remote:
		return local, nil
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

// openLocks is a lockservice.Opener.
func (l *link) openLocks(_ context.Context, kind lockservice.Kind) (io.ReadWriteCloser, error) {
	if err := l.ctx.Err(); err != nil {
		return nil, err
	}
	if l.cable.guest != nil && !l.other.met { // package node sets the handlers then
		return nil, errors.ErrUnsupported
	}
	local, remote := l.streams()
	l.other.own.on(func() {
		go l.other.own.lockService.Accept(l.other.ctx, locking.NodeID(l.other.Peer()), kind, remote) // synctest waits for it
	})
	return local, nil
}

// A stream is one end of a pipe with a delay. The other end learns of a close after all that was sent before it.
type stream struct {
	link   *link
	in     chan packet
	unread []byte
	closed <-chan struct{}
	close  context.CancelFunc
	other  *stream
	bulk   bool // it is a block stream
}

type packet struct {
	sent time.Time
	data []byte
}

// window is how many packets may be on their way in a stream.
const window = 64

func (l *link) streams() (local, remote *stream) {
	local, remote = l.newStream(), l.other.newStream()
	local.other, remote.other = remote, local
	return local, remote
}

func (l *link) newStream() *stream {
	ctx, cancel := context.WithCancel(l.ctx)
	return &stream{link: l, in: make(chan packet, window), closed: ctx.Done(), close: cancel}
}

// limitReceiving imitates -max-recv. As in package sshconn, only block streams wait for the limit.
func (n *node) limitReceiving(bytesPerSecond int) {
	const burstsPerSecond = 20
	n.recvLimit = rate.NewLimiter(rate.Limit(bytesPerSecond), max(1, bytesPerSecond/burstsPerSecond))
}

func (s *stream) Read(p []byte) (int, error) {
	if len(s.unread) == 0 {
		select {
		case next := <-s.in:
			if !s.link.cable.carry(s.closed, next.sent) {
				return 0, io.EOF
			}
			s.unread = next.data
		case <-s.closed:
			return 0, io.EOF
		}
	}
	if limit := s.link.node.recvLimit; limit != nil && s.bulk {
		p = p[:min(len(p), len(s.unread), limit.Burst())]
		if !sleep(s.closed, limit.ReserveN(time.Now(), len(p)).Delay()) {
			return 0, io.EOF
		}
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

func (s *stream) Write(p []byte) (int, error) {
	if s.link.own.killed {
		return 0, io.ErrClosedPipe
	}
	select {
	case s.other.in <- packet{time.Now(), slices.Clone(p)}:
		s.link.cable.sent += len(p)
		return len(p), nil
	case <-s.closed:
		return 0, io.ErrClosedPipe
	}
}

func (s *stream) Close() error {
	s.close()
	go func() { // synctest waits for it
		s.link.cable.carry(s.other.closed, time.Now().Add(1))
		s.other.close()
	}()
	return nil
}
