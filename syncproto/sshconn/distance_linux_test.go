//go:build !portable

package sshconn

import "testing"

// TestRoundTripOfTheLine sees that the kernel's figure counts, unless a tunnel stands between the nodes.
func TestRoundTripOfTheLine(t *testing.T) {
	for _, tunnel := range []bool{false, true} {
		addr := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t).addr()
		if tunnel {
			addr = newProxy(t, addr).addr()
		}
		l := listenTest(t, newTestIdentity(t), "127.0.0.1:0", trustAll).run(t, addr).next(t).control
		before := minRTT(l.wire.Conn)
		rtt, err := l.roundTrip()
		if err != nil || rtt <= 0 || !tunnel && rtt > before || tunnel && rtt <= minRTT(l.wire.Conn) {
			t.Errorf("tunnel %v: got %v, %v, where the kernel had %v", tunnel, rtt, err, before)
		}
	}
}
