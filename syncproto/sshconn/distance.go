package sshconn

import (
	"context"
	"time"
)

// A busy peer answers late, however near it is. The kernel knows the round trip of the line itself, but only up to the
// other end of the TCP connection, which may be a tunnel. So the answer to a keep-alive names the address from which
// that came: if this is the asker's own, nothing stands between the two.

// roundTrip asks for a sign of life, and returns how far the peer is.
func (l *link) roundTrip() (time.Duration, error) {
	began := time.Now()
	_, seenAs, err := l.conn.SendRequest(keepaliveRequest, true, nil)
	if line := leastRTT(l.wire.Conn); line > 0 && string(seenAs) == l.conn.LocalAddr().String() {
		return line, err
	}
	return time.Since(began), err
}

// isFar tells whether a peer whose answer was late is at least so far away, and not merely busy.
func (l *link) isFar(ctx context.Context, far time.Duration) bool {
	if leastRTT(l.wire.Conn) >= far {
		return true
	}
	defer context.AfterFunc(ctx, l.close)()
	rtt, err := l.roundTrip()
	return err == nil && rtt >= far
}
