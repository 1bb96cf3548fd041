package sshconn

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"
)

// A Caller describes an incoming connection, once its version line is read.
type Caller struct {
	To            Tag            // the node that it names, if any
	Local, Remote netip.AddrPort // zero if unknown
}

// A Destination is the node that gets a connection. It is zero if there is none.
type Destination struct {
	Mesh *Mesh    // a node in this process
	Conn net.Conn // or else a connection to a node that passes it to AcceptForwarded
}

// A Router finds the node for a connection. It is called concurrently, and must return soon.
type Router func(context.Context, Caller) Destination

// arrive gives a connection from a listener to the node that it names, or else to this mesh. It blocks while the lobby
// is full.
func (m *Mesh) arrive(ctx context.Context, conn net.Conn) {
	e := m.endpoint
	if !e.lobby.enter(ctx, conn) {
		conn.Close()
		return
	}
	m.wg.Go(func() {
		leave := sync.OnceFunc(e.lobby.leave)
		defer leave()
		first, open := e.lobby.readFirstBytes(ctx, conn, min(lineTimeout, e.timing.handshake))
		if !open {
			return
		}
		if e.devices != nil && isPlainClient(first) && e.devices.Any() {
			m.admit(ctx, deviceConn(conn, first))
			return
		}
		c := Caller{To: wantedBy(first), Local: addrPortOf(conn.LocalAddr()), Remote: addrPortOf(conn.RemoteAddr())}
		var to Destination
		if e.route != nil && c.To != e.identity.id.Tag() {
			to = e.route(ctx, c)
		}
		switch {
		case to.Conn != nil:
			leave() // from here on, the limits of the other node apply
			LimitUnacked(conn)
			splice(ctx, conn, first, to.Conn)
		case to.Mesh != nil:
			to.Mesh.take(ctx, conn, first)
		default:
			m.take(ctx, conn, first)
		}
	})
}

// awaitRun holds a connection back until Run has begun, as a listener's queue would, unless maxWait is done.
func (m *Mesh) awaitRun(maxWait context.Context) {
	select {
	case <-m.started:
	case <-m.endpoint.closed:
	case <-maxWait.Done():
	case <-time.After(m.endpoint.timing.handshake):
	}
}

// take starts the handshake of a connection from which first was read, within the limits of this node.
func (m *Mesh) take(maxWait context.Context, conn net.Conn, first []byte) {
	m.awaitRun(maxWait)
	m.mu.Lock()
	ctx := m.ctx
	running := ctx != nil && ctx.Err() == nil
	if running {
		m.wg.Add(1)
		defer m.wg.Done()
	}
	m.mu.Unlock()
	if !running {
		conn.Close()
		return
	}
	to := wantedBy(first)
	g := &pendingConn{wire: m.endpoint.wireAfter(conn, first), source: sourceOf(conn.RemoteAddr())}
	g.stray = to != Tag{} && to != m.endpoint.identity.id.Tag()
	m.admit(ctx, g)
}

// wireAfter returns the wire of a connection from which first was read. It does not wrap conn, whose socket options
// must stay within reach.
func (e *Endpoint) wireAfter(conn net.Conn, first []byte) *activityConn {
	w := newWire(conn, &e.rates)
	w.reader.Reset(io.MultiReader(bytes.NewReader(first), conn))
	return w
}

// AcceptForwarded takes ownership of a connection on which another node passes on that of c. It is limited like one
// from a listener.
func (m *Mesh) AcceptForwarded(conn net.Conn, c Caller) {
	m.take(context.Background(), &forwardedConn{conn, c}, nil)
}

// A forwardedConn has the addresses of the connection whose bytes it carries.
type forwardedConn struct {
	net.Conn
	caller Caller
}

func (c *forwardedConn) LocalAddr() net.Addr  { return net.TCPAddrFromAddrPort(c.caller.Local) }
func (c *forwardedConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.caller.Remote) }

// Forward serves a stream on which the peer of s dials another node of this machine, until it or the session ends. It
// closes the stream, at once if route finds no node. Caller.Local is zero.
func (s *Session) Forward(stream Stream, route Router) {
	late := time.AfterFunc(handshakeTimeout, func() { stream.Close() })
	first := readFirst(stream)
	late.Stop()
	c := Caller{To: wantedBy(first), Remote: addrPortOf(s.control.conn.RemoteAddr())}
	switch to := route(s.ctx, c); {
	case to.Conn != nil:
		splice(s.ctx, stream, first, to.Conn)
	case to.Mesh != nil:
		local, remote := net.Pipe()
		to.Mesh.AcceptForwarded(remote, c)
		splice(s.ctx, stream, first, local)
	default:
		stream.Close()
	}
}

// Splice copies between two connections until one of them ends or ctx is done, and closes both.
func Splice(ctx context.Context, a, b io.ReadWriteCloser) { splice(ctx, a, nil, b) }

// splice is Splice after first was read from a.
func splice(ctx context.Context, a io.ReadWriteCloser, first []byte, b io.ReadWriteCloser) {
	var copying sync.WaitGroup
	defer copying.Wait()
	defer a.Close()
	defer b.Close()
	ended := make(chan struct{}, 2)
	pass := func(to io.Writer, from io.Reader) {
		io.Copy(to, from) // the two nodes report why their connection ended
		if half, ok := to.(interface{ CloseWrite() error }); ok {
			half.CloseWrite()
		}
		ended <- struct{}{}
	}
	copying.Go(func() { pass(b, io.MultiReader(bytes.NewReader(first), a)) })
	copying.Go(func() { pass(a, b) })
	select {
	case <-ended:
	case <-ctx.Done():
	}
	select {
	case <-ended:
	case <-time.After(goodbyeTime): // a disconnect message may be on its way in the other direction
	}
}

func addrPortOf(addr net.Addr) netip.AddrPort {
	tcp, ok := addr.(*net.TCPAddr)
	if !ok {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
}
