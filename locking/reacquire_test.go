package locking

import (
	"testing"
	"time"
)

// A voter wakes, and finds a request that a program on another node has given up long ago.
func TestLateRequestDoesNotBreakAnExpiredLock(t *testing.T) {
	g := newRig(t)
	old := g.session(1)
	held := Upgrade([]Scope{onePath("held")})
	held.Request, held.Session = id(2), old
	token := g.want(held, Granted, NoReason).Grant.Token

	k := NewServer(g.table, 0)
	k.Receive(time.Hour, old.Node, &Request{Number: 1, Command: encode(t, delegate(3, old, onePath("wanted")))})
	for _, p := range k.Tick(time.Hour).Propose {
		g.applyBytes(p.Command)
	}

	again := Regain(held.Scopes, false, "")
	again.Request, again.Session = id(4), g.session(1)
	if got := g.want(again, Granted, NoReason).Grant.Previous; got != token {
		t.Errorf("the lock was last held under %v, want %v", got, token)
	}
}
