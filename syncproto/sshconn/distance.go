package sshconn

import (
	"context"
	"time"
)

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

// isFar reports whether a peer that answered late has a round trip of at least far, and is not merely busy.
func (l *link) isFar(ctx context.Context, far time.Duration) bool {
	if minRTT(l.wire.Conn) >= far {
		return true
	}
	defer context.AfterFunc(ctx, l.close)()
	rtt, err := l.roundTrip()
	return err == nil && rtt >= far
}
