package session

import (
	"testing"

	"resonate/syncproto"
)

func TestEqualRootDropsNoAnswerToABarrier(t *testing.T) {
	p := &Peer{outbox: newOutbox(), Indirect: true}
	p.Announce("file", false)
	p.QueuePassed(&syncproto.Barrier{ID: 1})
	if p.dropHeld(); len(p.out) != 2 {
		t.Errorf("got %d queued items, want the announcement and the answer", len(p.out))
	}
}
