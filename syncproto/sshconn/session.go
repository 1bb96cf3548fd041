package sshconn

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/timers"
)

// maxInboundBlocks bounds the block channels that a peer has open at a time:
// each may hold a window of 2 MiB here.
const maxInboundBlocks = 16

// Stream is a channel between two nodes. One read and one write may run concurrently. Close may be called at any time,
// and unblocks both once the peer has replied. There are no deadlines: close the stream, or end the session. Closing
// the control stream soon ends the session.
type Stream interface {
	io.ReadWriteCloser
	CloseWrite() error // the peer reads io.EOF
}

// Session is the pair of connections to one peer, plus extra block connections if the round trip is long. It is safe
// for concurrent use. If either connection of the pair is lost, the session ends and all its streams fail. If an extra
// connection is lost, only the streams on it fail. Over a command, one connection stands for the pair.
type Session struct {
	peer      NodeID
	dialled   bool // by this side
	single    bool // the control connection is also blocks[0]: see singleconn.go
	local     bool // see IsLocal
	keepalive time.Duration
	answer    time.Duration // timeout for the reply to a probe
	control   *link
	stream    Stream

	inbound   chan Stream
	slots     chan struct{} // one for each inbound block channel that is not closed
	sent      atomic.Uint64
	duplicate atomic.Pointer[duplicateKey]
	extras    extras
	drain     drainMeter
	flight    flightMeter

	mu     sync.Mutex
	blocks []*link // blocks[0] belongs to the pair; none is added once ctx is done

	ctx    context.Context // ends with the session; its cause is the reason
	cancel context.CancelCauseFunc
	wg     sync.WaitGroup
	closed chan struct{} // closed when the session is fully shut down
}

// newSession pairs two links, and routes their incoming channels to the new session. The caller must start it.
func (m *Mesh) newSession(ctx context.Context, c *claim, blocks *link) *Session {
	s := &Session{
		peer: c.id, dialled: c.dialled, keepalive: m.endpoint.keepalive, answer: m.endpoint.timing.answer,
		control: c.control, blocks: []*link{blocks}, single: blocks == c.control,
		inbound: make(chan Stream, maxInboundBlocks),
		slots:   make(chan struct{}, maxInboundBlocks),
		closed:  make(chan struct{}),
		extras:  extras{handlers: make(map[Kind]Handler), open: make(map[Kind]int)},
	}
	at := addrPortOf(c.control.conn.RemoteAddr()).Addr()
	s.local = c.control.route() != Relayed && m.endpoint.readNetState().local.reach(at)
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	c.stream.release = s.finishSoon
	s.stream = meteredStream{s.limited(c.stream, false), s}
	c.control.session.Store(s)
	blocks.session.Store(s)
	blocks.wire.bulk.Store(!s.single)
	return s
}

func (s *Session) start() {
	s.mu.Lock()
	s.monitor(s.control)
	if s.single {
		s.control.wire.byChannel.Store(true)
		s.wg.Go(func() { s.beat(s.keepalive) })
	} else {
		s.monitor(s.blocks[0]) // add does this for extra links
	}
	s.mu.Unlock()
	go s.finish()
}

// monitor starts the goroutines that monitor a link. The caller holds s.mu.
func (s *Session) monitor(l *link) {
	l.wire.local.Store(s.local)
	s.wg.Go(func() { s.watch(l) })
	s.wg.Go(func() { s.ping(l) })
	s.wg.Go(func() { s.watchSilence(l) })
}

// Peer returns the peer's ID.
func (s *Session) Peer() NodeID { return s.peer }

// PeerKey returns the peer's key.
func (s *Session) PeerKey() ssh.PublicKey { return s.control.key }

// Addr returns the peer's network address.
func (s *Session) Addr() string { return s.control.conn.RemoteAddr().String() }

// IsLocal reports whether the session stays within the machine's local networks. One over a command does not count.
func (s *Session) IsLocal() bool { return s.local }

// rates returns the limits that apply to the session now.
func (s *Session) rates() *rates { return s.control.wire.rates.of(s.local) }

// Control returns the one message stream.
func (s *Session) Control() Stream { return s.stream }

// RTT returns the round trip of the control connection as of the last keep-alive that did not wait behind data, 0
// before the first.
func (s *Session) RTT() time.Duration { return s.flight.roundTrip() }

// Room returns how many bytes can be sent now without exceeding Config.MaxSend. The control stream is not throttled, so
// its owner should send only urgent data beyond that.
func (s *Session) Room() int { return s.rates().send.room() }

// RecvLimited reports whether Config.MaxRecv or a shared limit applies. The peer should then send no bulk data over the
// control stream.
func (s *Session) RecvLimited() bool { return s.rates().recv.room() < math.MaxInt }

// Keepalives returns the numbers of keep-alives sent and received.
func (s *Session) Keepalives() (sent, received uint64) {
	for _, l := range s.links() {
		received += l.heard.Load()
	}
	return s.sent.Load(), received
}

// Done is closed when the session has ended or is ending.
func (s *Session) Done() <-chan struct{} { return s.ctx.Done() }

// Err returns nil until Done is closed, and then the reason: errGone, a *DisconnectError, the error of the serve
// function, context.Canceled if this node is shutting down, or the connection's error.
func (s *Session) Err() error { return context.Cause(s.ctx) }

// Close ends the session, notifies the peer, and waits up to a quarter of a second for the shutdown.
func (s *Session) Close() error {
	s.end(errClosed)
	<-s.closed
	return nil
}

// end ends the session. The first cause is kept.
func (s *Session) end(cause error) { s.cancel(cause) }

// finishSoon ends the session after a timeout. It runs when the control stream is closed, because the SSH library
// unblocks the stream's reader only once the peer has replied.
func (s *Session) finishSoon() {
	time.AfterFunc(s.answer, func() { s.end(fmt.Errorf("%w: the message stream was closed", errGone)) })
}

// OpenBlocks opens a block channel towards the peer.
func (s *Session) OpenBlocks(ctx context.Context) (Stream, error) {
	l := s.leastUsed()
	c, err := l.open(ctx, blockChannel, nil)
	if err != nil {
		l.opened.Add(-1)
		if s.ctx.Err() != nil {
			err = s.Err()
		}
		return nil, fmt.Errorf("open block channel: %w", err)
	}
	return s.limited(&stream{Channel: c, release: func() { l.opened.Add(-1) }}, true), nil
}

// AcceptBlocks returns the next block channel that the peer has opened. The peer may have at most 16 open at a time.
func (s *Session) AcceptBlocks(ctx context.Context) (Stream, error) {
	select {
	case c := <-s.inbound:
		return c, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("accept block channel: %w", context.Cause(ctx))
	case <-s.ctx.Done():
		return nil, fmt.Errorf("accept block channel: %w", s.Err())
	}
}

func (s *Session) acceptBlocks(l *link, c ssh.NewChannel) {
	select {
	case s.slots <- struct{}{}:
	default:
		c.Reject(ssh.ResourceShortage, "too many block channels are open")
		return
	}
	channel, requests, err := c.Accept()
	if err != nil {
		<-s.slots
		return
	}
	l.discard(requests)
	s.inbound <- s.limited(&stream{Channel: channel, release: func() { <-s.slots }}, true) // never blocks: one place per slot
}

// watch waits for l to close. It then ends the session, or only removes l if that is an extra link.
func (s *Session) watch(l *link) {
	<-l.gone
	if !s.removeExtra(l) {
		s.end(fmt.Errorf("%w: %w", errLinkLost, l.cause))
	}
}

// interval returns the keep-alive interval of a link. The control connection detects a dead peer; the others need only
// enough traffic for routers, some of which forget a connection after 30 seconds.
func (s *Session) interval(l *link) time.Duration {
	if l == s.control {
		return s.keepalive
	}
	return s.keepalive * 3 / 2
}

// silenceLimit returns for how long a link may be silent. On a link for blocks, an answer may wait behind much data.
func (s *Session) silenceLimit(l *link) time.Duration {
	if l == s.control {
		return 2 * s.keepalive
	}
	return 8 * s.keepalive
}

// ping sends a keep-alive at once, and then periodically unless data has arrived anyway. The dialling side sends first,
// which usually saves the other side from sending. Each side still sends one at growing intervals, to measure the round
// trip. An unanswered request returns when watchSilence closes the link.
func (s *Session) ping(l *link) {
	every := s.interval(l)
	turn, silent := every/8, every/4 // turn: run after other periodic traffic on the same tick
	if !s.dialled {
		turn, silent = every/4, every*3/4
	}
	first := time.Now()
	for {
		began := time.Now()
		s.sent.Add(1)
		l.wire.ask()
		if s.measure(l) != nil {
			return
		}
		for asked := false; !asked; {
			select {
			case <-time.After(timers.UntilTick(every) + turn):
				asked = l.wire.silence() > silent || time.Since(began) > min(began.Sub(first), 4*every)
			case <-l.kick:
				asked = true
			case <-s.ctx.Done():
				return
			}
		}
	}
}

// measure sends a keep-alive, and waits for the answer.
func (s *Session) measure(l *link) error {
	if l != s.control {
		_, err := l.roundTrip()
		return err
	}
	s.flight.ask(time.Now())
	rtt, err := l.roundTrip()
	if err == nil {
		s.flight.answered(rtt, time.Now())
	}
	return err
}

// watchSilence ends the session, or closes an extra link, after a silence in which the peer had at
// least one keep-alive to answer. After a probe, the shorter timeout s.answer applies.
func (s *Session) watchSilence(l *link) {
	limit := s.silenceLimit(l)
	timer := time.NewTimer(limit)
	defer timer.Stop()
	probed := false
	for {
		select {
		case <-timer.C:
		case <-l.probed:
			if !probed { // otherwise the earlier probe's timer is running
				probed = true
				timer.Reset(s.answer)
			}
			continue
		case <-s.ctx.Done():
			return
		}
		silence, since := l.wire.silence(), l.wire.unanswered()
		switch {
		case silence >= limit, probed && since >= s.answer:
			if s.removeExtra(l) {
				l.close()
				return
			}
			s.end(fmt.Errorf("%w: nothing received for %v", errGone, silence.Round(time.Millisecond)))
			return
		case probed && since > 0: // a later keep-alive is unanswered
			timer.Reset(s.answer - since)
		default:
			probed = false
			timer.Reset(limit - silence)
		}
	}
}

// probe checks now whether all connections are alive.
func (s *Session) probe() {
	for _, l := range s.links() {
		l.probe()
	}
}

// unanswered returns the age of the oldest unanswered keep-alive, or 0.
func (s *Session) unanswered() (longest time.Duration) {
	for _, l := range s.links() {
		longest = max(longest, l.wire.unanswered())
	}
	return longest
}

// finish waits for the session to end. It then sends the disconnect message, closes the connections, and waits for the
// goroutines.
func (s *Session) finish() {
	<-s.ctx.Done()
	if reason, ok := disconnectMsgFor(s.Err()); ok {
		s.sayGoodbye(reason)
	}
	links := s.links() // complete, since add now refuses links
	for _, l := range links {
		l.close()
	}
	s.wg.Wait()
	for _, l := range links {
		l.shut()
	}
	close(s.closed)
}

// sayGoodbye sends the reason and waits for the peer to close, so that closing our end does not discard the reason.
// Both steps have a short timeout.
func (s *Session) sayGoodbye(reason []byte) {
	s.control.wire.SetWriteDeadline(time.Now().Add(goodbyeTime))
	s.wg.Go(func() { s.control.conn.SendRequest(byeRequest, false, reason) })
	select {
	case <-s.control.gone:
	case <-time.After(goodbyeTime):
	}
}

// stream is a channel that may be closed twice, and releases its slot when closed.
type stream struct {
	ssh.Channel
	once    sync.Once
	release func()
}

var _ Stream = (*stream)(nil)

func (s *stream) Close() error {
	s.once.Do(func() {
		if s.release != nil {
			s.release()
		}
	})
	if err := s.Channel.Close(); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}
