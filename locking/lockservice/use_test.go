package lockservice

import (
	"testing"
	"time"

	"resonate/locking"
)

// A node that wakes up finds a grant and its end waiting, and a caller whose time is over. A use that stayed would keep
// every later lock of the path on this node.
func TestCancelOfALostGrantLeavesNoUse(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a := start(t, 1, t.TempDir())
		oneTable(t, a)
		cancelled, answered := make(chan bool, 1), make(chan RequestUpdate, 4)
		a.seen.mu.Lock()
		a.seen.hook = func(n LockEvent) { // it runs before the caller of Ask is notified
			if n.What == NoteGranted {
				a.d.mu.Lock()
				a.d.holder.Receive(a.d.now(), &locking.Gone{Request: n.Holding.Request, Token: n.Holding.Token, Cause: locking.Expired})
				a.d.mu.Unlock()
				cancelled <- a.d.Cancel(n.Holding.Request)
			}
		}
		a.seen.mu.Unlock()
		if _, err := a.d.Ask([]locking.Scope{path("x")}, time.Minute, func(a RequestUpdate) { answered <- a }); err != nil {
			t.Fatal(err)
		}
		if !<-cancelled && (<-answered).Grant != nil {
			a.d.EndUse(path("x"))
		}
		a.d.mu.Lock()
		defer a.d.mu.Unlock()
		if a.d.holder.InUse() {
			t.Error("x is still in use")
		}
	})
}
