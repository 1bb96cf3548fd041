package sshconn

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"golang.org/x/crypto/ssh"
)

const (
	controlChannel   = "control@resonate"
	blockChannel     = "block@resonate"
	blocksRequest    = "blocks@resonate"
	keepaliveRequest = "keepalive@resonate"
	byeRequest       = "bye@resonate"
)

// link is one SSH connection whose peer is known and permitted. Every channel
// and request that comes in is answered: the library's queues hold 16, and a
// full one stops the whole connection.
type link struct {
	conn     ssh.Conn
	wire     *wire
	key      ssh.PublicKey // of the peer
	peer     NodeID        // its ID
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

// pairing holds the handlers for session requests on an accepted link. A dialled link has none, because the peer makes
// no such requests there.
type pairing struct {
	control func(*link, ssh.NewChannel)
	blocks  func(*link, []byte) ([]byte, bool)
}

func newLink(conn ssh.Conn, w *wire, key ssh.PublicKey, channels <-chan ssh.NewChannel, requests <-chan *ssh.Request) *link {
	return &link{
		conn: conn, wire: w, key: key, peer: idOf(key), channels: channels, requests: requests,
		kick: make(chan struct{}, 1), probed: make(chan struct{}, 1), gone: make(chan struct{}), joined: make(chan struct{}),
	}
}

// start serves the link until it is closed by either side.
func (l *link) start(p *pairing) {
	served := make(chan struct{})
	l.wg.Go(func() { l.serveChannels(p) })
	l.wg.Go(func() { defer close(served); l.serveRequests(p) })
	l.wg.Go(func() {
		cause := l.conn.Wait()
		<-served // a farewell may be the last request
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

func (l *link) serveChannels(p *pairing) {
	for c := range l.channels {
		switch kind := c.ChannelType(); {
		case kind == controlChannel && p != nil:
			p.control(l, c)
		case kind == blockChannel:
			if s := l.session.Load(); s != nil && s.control != l {
				s.acceptBlocks(l, c)
				continue
			}
			c.Reject(ssh.Prohibited, "not here")
		case maxInbound[Kind(kind)] > 0:
			if s := l.session.Load(); s != nil && s.control == l {
				s.offer(Kind(kind), c)
				continue
			}
			c.Reject(ssh.Prohibited, "not here")
		default:
			c.Reject(ssh.UnknownChannelType, "this is a resonate node: it offers no shell, commands or forwarding")
		}
	}
}

func (l *link) serveRequests(p *pairing) {
	for r := range l.requests {
		switch {
		case r.Type == keepaliveRequest:
			l.heard.Add(1)
			r.Reply(true, []byte(l.conn.RemoteAddr().String())) // see roundTrip
		case r.Type == byeRequest:
			l.handleFarewell(r.Payload)
		case r.Type == blocksRequest && p != nil:
			answer, ok := p.blocks(l, r.Payload)
			r.Reply(ok, answer)
		default:
			r.Reply(false, nil)
		}
	}
}

// handleFarewell handles the peer's farewell.
func (l *link) handleFarewell(payload []byte) {
	if s := l.session.Load(); s != nil {
		s.end(parseFarewell(payload))
	}
	l.close()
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
	for _, c := range []chan struct{}{l.kick, l.probed} {
		select {
		case c <- struct{}{}:
		default:
		}
	}
}
