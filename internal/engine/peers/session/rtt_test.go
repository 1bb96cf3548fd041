package session

import (
	"testing"
	"time"
)

// A timedLink has an address, and a round trip that a test sets.
type timedLink struct {
	Link
	addr string
	rtt  time.Duration
}

func (l *timedLink) RTT() time.Duration { return l.rtt }
func (l *timedLink) Addr() string       { return l.addr }

func TestALateAnswerDoesNotMakeAPeerDistant(t *testing.T) {
	link := &timedLink{addr: "127.0.0.1:7373"}
	loopback := &Peer{Link: link}
	for _, row := range []struct {
		rtt   time.Duration
		local bool
	}{{time.Second, false}, {time.Millisecond, true}, {time.Second, true}} {
		link.rtt = row.rtt
		login := &timedLink{addr: "standard input", rtt: row.rtt}
		overSSH, disk := &Peer{Link: login}, &Peer{Link: login}
		disk.onDisk.Store(true)
		if loopback.isLocal() != row.local || overSSH.isLocal() || !disk.isLocal() {
			t.Errorf("local after %v: loopback %v, a login %v, a disk %v", row.rtt, loopback.isLocal(), overSSH.isLocal(), disk.isLocal())
		}
	}
}
