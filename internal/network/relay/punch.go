package relay

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net"
	"net/netip"
	"time"

	"resonate/pkg/timers"
	"resonate/syncproto/sshconn"
)

// Most routers give a local port the same public port whatever it dials, and let in what comes from an address that it
// has dialled. So if both nodes dial each other's public address at once, from the ports with which they reached the
// relay, the two attempts become one TCP connection (RFC 5128 section 3.4).
const (
	punchTime   = 2 * time.Second
	punchPause  = 100 * time.Millisecond // after an attempt that was refused
	noPunchTime = 10 * time.Minute       // after a failure
)

// MayPunch implements sshconn.Relay.
func (c *Client) MayPunch(id sshconn.NodeID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !time.Now().Before(c.noPunch[id])
}

func (c *Client) punchFailed(id sshconn.NodeID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noPunch[id] = time.Now().Add(noPunchTime)
}

// side is one node's part in a call.
type side struct {
	peer    sshconn.NodeID
	calls   bool
	willing bool           // to punch
	public  netip.AddrPort // of its connection to the relay
}

// An offer is the first thing that each node sends through a pair. An invalid address declines to punch.
type offer struct {
	addr  netip.AddrPort
	nonce [16]byte // sent again on the punched connection, to show that it leads to the same node
}

func (o offer) bytes() []byte { return append(appendAddr(nil, o.addr), o.nonce[:]...) }

func readOffer(r io.Reader) (o offer, err error) {
	var b [addrSize + len(o.nonce)]byte
	_, err = io.ReadFull(r, b[:])
	return offer{parseAddr([addrSize]byte(b[:])), [16]byte(b[addrSize:])}, err
}

// mayDial reports whether two offers allow an attempt. It rules out loopback and link-local addresses, so that a peer
// cannot have this node dial a local service.
func mayDial(ours, theirs netip.AddrPort) bool {
	a, b := ours.Addr(), theirs.Addr()
	return a.IsGlobalUnicast() && b.IsGlobalUnicast() && a.Is4() == b.Is4()
}

// negotiate exchanges offers with the peer, and punches if both are willing. It returns the direct connection if both
// sides have it. Otherwise pair is ready for SSH, unless there is an error.
func (s side) negotiate(ctx context.Context, pair net.Conn) (direct net.Conn, tried bool, err error) {
	var ours offer
	if s.willing {
		ours.addr = s.public
		rand.Read(ours.nonce[:]) // documented never to fail
	}
	var theirs offer
	if _, err = pair.Write(ours.bytes()); err == nil {
		theirs, err = readOffer(pair)
	}
	if err != nil || !mayDial(ours.addr, theirs.addr) {
		return nil, s.calls && s.willing, err
	}
	if err := s.synchronize(ctx, pair); err != nil {
		return nil, true, err
	}
	from, _ := pair.LocalAddr().(*net.TCPAddr)
	direct = punch(ctx, from, ours, theirs)
	outcome := []byte{0}
	if direct != nil {
		outcome[0] = 1
	}
	if _, err = pair.Write(outcome); err == nil {
		_, err = io.ReadFull(pair, outcome)
	}
	if direct != nil && (err != nil || outcome[0] != 1) {
		direct.Close()
		direct = nil
	}
	return direct, true, err
}

// synchronize returns at about the same moment on both sides. The caller times a round trip of one byte, sends a second
// byte, and waits for as long as that takes to arrive.
func (s side) synchronize(ctx context.Context, pair io.ReadWriter) error {
	steps := []func([]byte) (int, error){pair.Read, pair.Write, pair.Read}
	if s.calls {
		steps = []func([]byte) (int, error){pair.Write, pair.Read, pair.Write}
	}
	began := time.Now()
	for _, step := range steps {
		if _, err := step([]byte{0}); err != nil {
			return err
		}
	}
	if s.calls {
		timers.Sleep(ctx, time.Since(began)/2)
	}
	return nil
}

// punch dials the peer for punchTime, and returns the connection, or nil.
func punch(ctx context.Context, from *net.TCPAddr, ours, theirs offer) net.Conn {
	ctx, cancel := context.WithTimeout(ctx, punchTime)
	defer cancel()
	for ; ctx.Err() == nil; timers.Sleep(ctx, punchPause) {
		conn, err := dial(ctx, theirs.addr.String(), from)
		if err != nil {
			continue
		}
		if !leadsToPeer(conn, ours, theirs) {
			conn.Close()
			return nil
		}
		return conn
	}
	return nil
}

// leadsToPeer exchanges the nonces. It exposes a proxy that accepts every connection.
func leadsToPeer(conn net.Conn, ours, theirs offer) bool {
	conn.SetDeadline(time.Now().Add(punchTime))
	defer conn.SetDeadline(time.Time{})
	got := make([]byte, len(theirs.nonce))
	_, err := conn.Write(ours.nonce[:])
	if err == nil {
		_, err = io.ReadFull(conn, got)
	}
	return err == nil && bytes.Equal(got, theirs.nonce[:])
}
