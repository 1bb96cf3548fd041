package sshconn

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/crypto/ssh"
)

const (
	controlChannel   = "control@resonate"
	blockChannel     = "block@resonate"
	blocksRequest    = "blocks@resonate"
	singleRequest    = "single@resonate"
	keepaliveRequest = "keepalive@resonate"
	byeRequest       = "bye@resonate"
)

// link is one SSH connection whose peer is known and permitted. Every channel
// and request that comes in is answered: the library's queues hold 16, and a
// full one stops the whole connection.
type link struct {
	conn     ssh.Conn
	wire     *activityConn
	key      ssh.PublicKey // of the peer
	peer     NodeID        // its ID
	addr     Address       // at which it was dialled; zero for an accepted link
	second   *secondDial   // dialled along with it, and not taken yet; may be nil
	channels <-chan ssh.NewChannel
	requests <-chan *ssh.Request

	session atomic.Pointer[Session] // set once the link belongs to a session
	heard   atomic.Uint64           // keep-alives received
	opened  atomic.Int32            // block channels that this side has open
	kick    chan struct{}           // triggers a keep-alive now
	probed  chan struct{}           // starts the timeout for its reply

	wg    sync.WaitGroup
	gone  chan struct{} // closed when the connection has ended and its requests are served
	cause error         // why it ended; valid once gone is closed

	// For an accepted link, guarded by the mesh's mutex.
	joined    chan struct{} // closed when it has become part of a session
	abandoned bool
	claim     *claim
}

func newLink(conn ssh.Conn, w *activityConn, key ssh.PublicKey, channels <-chan ssh.NewChannel, requests <-chan *ssh.Request) *link {
	return &link{
		conn: conn, wire: w, key: key, peer: idOf(key), channels: channels, requests: requests,
		kick: make(chan struct{}, 1), probed: make(chan struct{}, 1), gone: make(chan struct{}), joined: make(chan struct{}),
	}
}

// start serves the link until it is closed by either side. m handles the requests for a session. It is nil for a
// dialled link, because the peer makes no such requests there.
func (l *link) start(m *Mesh) {
	served := make(chan struct{})
	l.wg.Go(func() { l.serveChannels(m) })
	l.wg.Go(func() { defer close(served); l.serveRequests(m) })
	l.wg.Go(func() {
		cause := l.conn.Wait()
		<-served // a disconnect message may be the last request
		l.cause = cause
		close(l.gone)
	})
}

// close ends the connection without waiting; shut waits for its goroutines too.
func (l *link) close() { l.conn.Close() }

func (l *link) shut() {
	l.close()
	l.wg.Wait()
}

// dismiss shuts a link that was never started.
func (l *link) dismiss() {
	l.second.drop()
	l.start(nil)
	l.shut()
}

func (l *link) serveChannels(m *Mesh) {
	for c := range l.channels {
		switch kind, s := c.ChannelType(), l.session.Load(); {
		case kind == controlChannel && m != nil:
			m.acceptControl(l, c)
		case kind == blockChannel && s != nil && (s.control != l || s.single):
			s.acceptBlocks(l, c)
		case maxInbound[Kind(kind)] > 0 && s != nil && s.control == l:
			s.offer(Kind(kind), c)
		case kind == blockChannel, maxInbound[Kind(kind)] > 0:
			c.Reject(ssh.Prohibited, "not here")
		default:
			c.Reject(ssh.UnknownChannelType, "this is a resonate node: it offers no shell, commands or forwarding")
		}
	}
}

func (l *link) serveRequests(m *Mesh) {
	for r := range l.requests {
		switch {
		case r.Type == keepaliveRequest:
			l.heard.Add(1)
			r.Reply(true, []byte(l.conn.RemoteAddr().String())) // see roundTrip
		case r.Type == byeRequest:
			if s := l.session.Load(); s != nil {
				s.end(parseDisconnect(r.Payload))
			}
			l.close()
		case r.Type == blocksRequest && m != nil:
			answer, ok := m.acceptPair(l, r.Payload)
			r.Reply(ok, answer)
		case r.Type == singleRequest && m != nil:
			r.Reply(true, m.endpoint.instance[:])
		default:
			r.Reply(false, nil)
		}
	}
}

// discard refuses all requests on an open channel.
func (l *link) discard(requests <-chan *ssh.Request) {
	l.wg.Go(func() { ssh.DiscardRequests(requests) })
}

var errLinkLost = errors.New("connection lost")

// open opens a channel, unless ctx or the link ends first. Its goroutine serves the channel's requests, and exits with
// the channel. Nothing waits for that goroutine: a channel opened just as the library tears down the connection may
// never be notified (mux.loop drops the channels before it fails writers), and must not block shutdown.
func (l *link) open(ctx context.Context, kind string, extra []byte) (ssh.Channel, error) {
	type result struct {
		channel ssh.Channel
		err     error
	}
	opened := make(chan result)
	go func() {
		channel, requests, err := l.conn.OpenChannel(kind, extra)
		select {
		case opened <- result{channel, err}:
		case <-ctx.Done():
			if err == nil {
				channel.Close()
			}
		case <-l.gone:
		}
		if err == nil {
			ssh.DiscardRequests(requests)
		}
	}()
	select {
	case r := <-opened:
		return r.channel, r.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	case <-l.gone:
		return nil, errLinkLost
	}
}

// probe sends a keep-alive now. If the peer's machine has forgotten the connection, it resets it. If there is no reply,
// the connection is soon closed.
func (l *link) probe() {
	l.wire.ask() // the reply to an outstanding earlier request counts too
	signal(l.kick)
	signal(l.probed)
}

// signal wakes the receiver of c, which has room for one value.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// A busy peer answers late, however near it is. The kernel knows the network's own round trip, but only to the other
// end of the TCP connection, which may be a tunnel. So the reply to a keep-alive carries the address that the request
// came from. If that is the requester's own address, the connection is direct and the kernel's value can be used.

// roundTrip sends a keep-alive, and returns the round-trip time to the peer.
func (l *link) roundTrip() (time.Duration, error) {
	began := time.Now()
	_, seenAs, err := l.conn.SendRequest(keepaliveRequest, true, nil)
	if line := minRTT(l.wire.Conn); line > 0 && string(seenAs) == l.conn.LocalAddr().String() {
		return line, err
	}
	return time.Since(began), err
}

// isDistant reports whether a peer that answered late has a round trip of at least distantRTT, and is not merely busy.
func (l *link) isDistant(ctx context.Context, distantRTT time.Duration) bool {
	if minRTT(l.wire.Conn) >= distantRTT {
		return true
	}
	defer context.AfterFunc(ctx, l.close)()
	rtt, err := l.roundTrip()
	return err == nil && rtt >= distantRTT
}
