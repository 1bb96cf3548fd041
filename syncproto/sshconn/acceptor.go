package sshconn

import (
	"context"
	"crypto/rand"
	"errors"
	"net"
	"time"

	"golang.org/x/crypto/ssh"

	"resonate/pkg/timers"
)

// rejectDuplicate is from the range that RFC 4254 section 5.1 leaves for private use.
const rejectDuplicate ssh.RejectionReason = 0xFE000001

// maxUnpaired limits a member's connections that are not part of a session. Further ones are closed.
const maxUnpaired = 8

// admit starts the handshake of an incoming connection, unless its source exceeds the rate limit.
func (m *Mesh) admit(ctx context.Context, g *pendingConn) {
	e, conn := m.endpoint, g.wire
	ctx, cancel := context.WithCancel(ctx)
	g.evict = cancel
	a := e.limiterOf(g).enter(g, time.Now())
	for a.wait > 0 && ctx.Err() == nil {
		timers.Sleep(ctx, a.wait)
		a = e.limiterOf(g).enter(g, time.Now())
	}
	quiet := g.stray || g.device // serveDevice logs the failures of devices
	if a.crowded && !quiet && e.notices.due("listener", "crowded", time.Now()) {
		e.log.Warn("closed a connection: too many connections are waiting to authenticate", "newest", conn.RemoteAddr().String(), "limit", maxHandshakes, "from one address", maxOfOneSource)
	}
	if a.refused && !quiet && e.notices.due("listener", "flood", time.Now()) {
		e.log.Warn("closed a connection: too many attempts from its address", "remote", conn.RemoteAddr().String(), "per second", newRate)
	}
	if a.refused || a.wait > 0 {
		cancel()
		conn.Close()
		return
	}
	if g.device {
		m.wg.Go(func() { e.serveDevice(ctx, g) })
	} else {
		m.wg.Go(func() { m.receive(ctx, g) })
	}
}

// limiterOf returns the limiter that counts g.
func (e *Endpoint) limiterOf(g *pendingConn) *handshakeLimiter {
	switch {
	case g.stray:
		return &e.strays
	case g.device:
		return &e.devices.handshakes
	}
	return &e.handshakes
}

// Accept takes ownership of a connection that did not arrive through a listener, such as the standard input and output
// of a process started by sshd. The peer is authenticated as usual, but the caller must limit the number of such
// connections. Accept waits for Run to begin. If Run has ended, Accept closes the connection and fails.
func (m *Mesh) Accept(conn net.Conn) error {
	m.awaitRun(context.Background())
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx == nil || m.ctx.Err() != nil {
		conn.Close()
		return errors.New("accept connection: the node is not running")
	}
	ctx, cancel := context.WithCancel(m.ctx)
	g := &pendingConn{wire: newWire(conn, &m.endpoint.rates), uncounted: true, evict: cancel}
	m.wg.Go(func() { m.receive(ctx, g) })
	return nil
}

// receive handles an incoming connection until it becomes part of a session or times out. It serves the connection of
// an invited stranger until that closes.
func (m *Mesh) receive(ctx context.Context, g *pendingConn) {
	defer g.evict() // releases ctx
	l, joins, err := m.endpoint.accept(ctx, g)
	switch {
	case err != nil:
		m.endpoint.log.Debug("handshake failed", "err", err)
		return
	case joins:
		m.endpoint.serveJoin(ctx, l)
		return
	case l.conn.User() == listUser && m.endpoint.list != nil:
		m.endpoint.serveList(ctx, l)
		return
	case l.conn.User() == membersUser && m.endpoint.members != nil:
		m.endpoint.serveMembers(ctx, l)
		return
	}
	if m.countUnpaired(l, 1) > maxUnpaired {
		l.close()
	}
	defer m.countUnpaired(l, -1)
	l.start(m)
	select {
	case <-l.joined:
		return
	case <-l.gone:
	case <-time.After(m.endpoint.timing.command): // as long as the peer waits for a second login
	case <-ctx.Done():
	}
	if c, ok := m.abandon(l); ok {
		l.shut()
		if c != nil {
			m.release(c)
		}
	}
}

// countUnpaired adjusts and returns the number of a member's connections that are not part of a session.
func (m *Mesh) countUnpaired(l *link, by int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unpaired[l.peer] += by
	n := m.unpaired[l.peer]
	if n == 0 {
		delete(m.unpaired, l.peer)
	}
	return n
}

// abandon prevents l from joining a session, and returns its claim, if any. It returns false if l has already joined.
func (m *Mesh) abandon(l *link) (*claim, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.session.Load() != nil {
		return nil, false
	}
	l.abandoned = true
	return l.claim, true
}

// acceptControl handles the peer's request for a session.
func (m *Mesh) acceptControl(l *link, c ssh.NewChannel) {
	h, ok := parseHello(c.ExtraData())
	if !ok {
		c.Reject(ssh.Prohibited, "cannot read the peer's greeting")
		return
	}
	claim, err := m.takeAccepted(l, h)
	if errors.Is(err, errCopied) {
		if m.endpoint.notices.due("copy of "+l.peer.String(), "", time.Now()) {
			m.endpoint.log.Warn("refused a connection", "peer", l.peer.String(), "remote", l.conn.RemoteAddr().String(), "err", err)
		}
		c.Reject(ssh.Prohibited, err.Error())
		return
	}
	if err != nil {
		c.Reject(rejectDuplicate, err.Error())
		return
	}
	if err := m.endpoint.permit(l.key); err != nil { // check again: see Drop
		c.Reject(ssh.Prohibited, trustRefusal)
		l.close()
		return
	}
	channel, requests, err := c.Accept()
	if err != nil {
		l.close()
		return
	}
	l.discard(requests)
	claim.stream = &stream{Channel: channel}
	close(claim.ready)
	if wantsSingle(c.ExtraData()) {
		if _, ok := m.acceptPair(l, h.token[:]); !ok {
			l.close()
		}
	}
}

func (m *Mesh) takeAccepted(l *link, h hello) (*claim, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if l.abandoned || l.claim != nil || l.session.Load() != nil {
		return nil, errDuplicate
	}
	c := newClaim(l, false)
	c.token, c.instance = h.token, h.instance
	if err := m.takeClaim(c); err != nil {
		return nil, err
	}
	l.claim = c
	return c, nil
}

// acceptPair pairs a second connection with the control connection and starts the session. If the session exists, it
// adds the connection to it. A request on the control connection starts a session without a second one.
func (m *Mesh) acceptPair(l *link, payload []byte) ([]byte, bool) {
	m.mu.Lock()
	c := m.claims[l.peer]
	m.mu.Unlock()
	if c == nil || c.dialled || string(payload) != string(c.token[:]) {
		return nil, false
	}
	select {
	case <-c.ready:
	case <-c.control.gone:
		return nil, false
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.claims[l.peer] != c || c.control.abandoned || l.abandoned || l.claim != nil && l.claim != c || l.session.Load() != nil {
		return nil, false
	}
	if c.session != nil {
		if !c.session.add(l) {
			return nil, false
		}
		close(l.joined)
		return m.endpoint.instance[:], true
	}
	c.session = m.newSession(m.ctx, c, l)
	m.wg.Go(func() { m.runSession(c) }) // safe: receive is still in m.wg, so Run has not returned
	if close(l.joined); l != c.control {
		close(c.control.joined)
	}
	return m.endpoint.instance[:], true
}

func newToken() token {
	var t token
	rand.Read(t[:]) // documented never to fail
	return t
}
