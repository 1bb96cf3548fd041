package quorum

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A follower relies on the last heartbeat's promise, whatever the leader would promise now.
func TestAHeartbeatsPromiseIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeer("b")
		beat := &request{kind: kindAppend, term: 3, next: 60}
		if got := p.skippableFor(beat, time.Hour); got != 0 {
			t.Errorf("before the first answer: %v, want 0", got)
		}
		p.noteAcknowledged(beat, time.Now())
		if got := p.skippableFor(beat, time.Hour); got <= 0 || got > 60*time.Millisecond {
			t.Errorf("60 ms were promised, and %v are taken", got)
		}
		p.noteAcknowledged(beat, time.Now().Add(-time.Second))
		if got := p.skippableFor(beat, time.Hour); got != 0 {
			t.Errorf("the promise is over, and %v are taken", got)
		}
		beat.next = 3600_000
		p.noteAcknowledged(beat, time.Now())
		if got := p.skippableFor(beat, time.Second); got <= 0 || got > time.Second {
			t.Errorf("what is in use is reported of in a second, and %v are taken", got)
		}
	})
}

// The leader assumes nothing that a follower has not acknowledged.
func TestOnlyAcknowledgedRequestsAreSkipped(t *testing.T) {
	p := newPeer("b")
	p.noteAcknowledged(&request{kind: kindAppend, term: 3, next: 3600_000}, time.Now())
	known := &request{kind: kindAppend, term: 3, index: 7, logTerm: 3, commit: 6}
	if p.skippableFor(known, time.Hour) != 0 {
		t.Error("an entry that was not acknowledged is left out")
	}
	p.noteAcknowledged(known, time.Now())
	if p.skippableFor(known, time.Hour) == 0 {
		t.Error("what is known is sent again")
	}
	for name, q := range map[string]*request{
		"a later commit": {kind: kindAppend, term: 3, index: 7, logTerm: 3, commit: 7},
		"a later entry":  {kind: kindAppend, term: 3, index: 8, logTerm: 3, commit: 6},
		"another term":   {kind: kindAppend, term: 4, index: 7, logTerm: 3, commit: 6},
	} {
		if p.skippableFor(q, time.Hour) != 0 {
			t.Errorf("%s is left out", name)
		}
	}
	p.setLog(LogID{1})
	if p.skippableFor(known, time.Hour) != 0 {
		t.Error("a restarted log is taken for the old one")
	}
}

// An observedLease is a heartbeatLease that records the timeouts which it sets.
type observedLease struct {
	heartbeatLease
	set []time.Duration
}

func newObservedLease() *observedLease {
	c := new(observedLease)
	c.usual, c.setTimeout = time.Second, func(d time.Duration) { c.set = append(c.set, d) }
	return c
}

// wants checks the clock's settings since the last call, once d has passed.
func (c *observedLease) wants(t *testing.T, d time.Duration, want ...time.Duration) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.set, want) {
		t.Errorf("Raft's clock was set to %v, want %v", c.set, want)
	}
	c.set = nil
}

func TestLeaseEndsWhenTheNextHeartbeatIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newObservedLease()
		a := &caller{id: "a"}
		c.extend(a, 5*time.Second)
		c.wants(t, 5*time.Second, 6*time.Second)
		c.extend(a, 5*time.Second)
		c.wants(t, 6*time.Second-1, 6*time.Second)
		if c.wants(t, 1, time.Second); c.trusts() {
			t.Error("the leader is trusted still")
		}
	})
}

func TestLeaseEndsWithItsStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newObservedLease()
		a, b := &caller{id: "a"}, &caller{id: "b"}
		c.extend(a, 5*time.Second)
		if c.lost(b) {
			t.Error("another's stream counts")
		}
		c.wants(t, 3*time.Second, 6*time.Second)
		if !c.lost(a) {
			t.Error("the leader's stream does not count")
		}
		c.wants(t, 0, time.Second) // it has been silent for longer than usual: Raft is to look now

		c.extend(a, 5*time.Second)
		c.wants(t, 3*time.Second, 6*time.Second)
		c.extend(a, 0)
		c.lost(a)
		c.wants(t, time.Second-1) // the silence is too short for Raft
		c.wants(t, 1, time.Second)
		if c.leader() != "a" {
			t.Errorf("the last leader: got %q, want a", c.leader())
		}
	})
}

func TestLeaseCanBeShortened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newObservedLease()
		a := &caller{id: "a"}
		if c.limit(time.Second) != nil {
			t.Error("there is no credit, and somebody has it")
		}
		c.extend(a, 5*time.Second)
		c.wants(t, 2*time.Second, 6*time.Second)
		if c.limit(time.Second) != a || c.limit(2*time.Second) != a {
			t.Error("a credit that is cut short is still one")
		}
		c.wants(t, time.Second-1)
		c.wants(t, 1, time.Second)

		c.extend(a, 5*time.Second)
		c.limit(time.Second)
		c.extend(a, 5*time.Second) // it lives
		c.wants(t, 5*time.Second, 6*time.Second, 6*time.Second)
		c.revoke()
		c.revoke()
		c.wants(t, time.Hour, time.Second)
	})
}

// trusts reports whether the leader may be silent for longer than usual.
func (c *heartbeatLease) trusts() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.from != nil && time.Until(c.until) > 2*c.usual
}
