package sshconn

import (
	"context"
	"net"
)

// A secondDial is the second connection of a pair. It is dialled as soon as the first has shown the peer's key, so that
// the two handshakes overlap by five round trips.
type secondDial struct {
	mesh *Mesh
	done chan struct{} // closed when the fields below are set
	link *link
	err  error
}

// dialSecond starts to dial the node id again, at the IP address that first has reached. The caller must take or drop
// the result, and must be in m.wg.
func (m *Mesh) dialSecond(first net.Conn, id NodeID) *secondDial {
	d := &secondDial{mesh: m, done: make(chan struct{})}
	m.wg.Go(func() {
		defer close(d.done)
		ctx, cancel := context.WithTimeout(m.ctx, m.endpoint.timing.handshake)
		defer cancel()
		d.link, d.err = m.endpoint.dial(ctx, TCP(first.RemoteAddr().String()), &id)
	})
	return d
}

// takeSecond returns the second connection for l, which is not started. It dials one unless that is under way.
func (m *Mesh) takeSecond(ctx context.Context, l *link, addr Address) (*link, error) {
	d := l.second
	if d == nil {
		return m.endpoint.dial(ctx, addr, &l.peer)
	}
	select {
	case <-d.done:
		l.second = nil
		return d.link, d.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// drop closes the connection after its handshake, so that the peer does not log a stranger. d may be nil.
func (d *secondDial) drop() {
	if d == nil {
		return
	}
	d.mesh.wg.Go(func() {
		if <-d.done; d.link != nil {
			d.link.dismiss()
		}
	})
}
