package locking

import (
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// A node that came to another table finds out at once that it has no session there, and asks again in another one.
func TestASessionOfAnotherTableIsOver(t *testing.T) {
	s := newLoneHolder(t)
	id, err := s.Lock(s.now, &Acquire{Scopes: []Scope{onePath("x")}})
	if err != nil {
		t.Fatal(err)
	}
	asked := sent[*Request](s)
	s.answer(asked, deny(NoSession))
	s.begin()
	s.now += resendInterval // it is said again
	again, ok := s.command(sent[*Request](s)).(*Acquire)
	if !ok || again.Request != id || again.Session != s.Session() {
		t.Errorf("got %+v, want the same in the session %v", again, s.Session())
	}
}

// A lock that outlives its session is looked for in the next one also where the log of that is a new one, which counts
// from the beginning.
func TestAFreeLockIsNotHeldInATableThatLacksIt(t *testing.T) {
	s := newLoneHolder(t)
	id, err := s.Lock(s.now, &Acquire{Scopes: []Scope{onePath("x")}, TTL: time.Hour, Free: true})
	if err != nil {
		t.Fatal(err)
	}
	s.answer(sent[*Request](s), Result{Status: Granted, Grant: &Grant{Token: Token{1, 7}}})
	s.DropLease()
	s.Receive(s.now, &Alive{Number: sent[*KeepAlive](s).Number, Session: s.Session(), Over: true})
	open := sent[*Request](s)
	if _, held := s.Valid(s.now, id); !held {
		t.Fatal("it has ended with the session")
	}
	r := Result{Status: Done, Epoch: s.command(open).(*Open).epoch()}
	s.Receive(s.now, &Answer{Number: open.Number, Index: 2, Result: r.encode()})
	s.Receive(s.now, &State{Session: s.Session(), Index: 3})
	_, events := s.Tick(s.now)
	if _, held := s.Valid(s.now, id); held || !slices.ContainsFunc(events, func(e Event) bool { return e.What == Lost && e.Request == id }) {
		t.Errorf("held: %v; got %+v, want it to be lost", held, events)
	}
}

func TestUncertainSessionIsRenewedAtOnce(t *testing.T) {
	s := newLoneHolder(t)
	s.now += time.Millisecond
	s.DropLease()
	if s.LeaseValid(s.now) {
		t.Error("the session is sure still")
	}
	alive := sent[*KeepAlive](s)
	s.Receive(s.now, &Alive{Number: alive.Number, Session: alive.Session})
	if !s.LeaseValid(s.now) {
		t.Error("the session is not sure, though the leader has answered")
	}
}

func TestClosedHolderOpensNoSession(t *testing.T) {
	s := newLoneHolder(t)
	was := s.Session()
	s.Close(s.now)
	if s.Settled() {
		t.Error("all is answered, before it is")
	}
	last := sent[*Request](s)
	if c, ok := s.command(last).(*Close); !ok || c.Session != was || c.Cause != Closed {
		t.Errorf("got %+v, want the end of session %v", s.command(last), was)
	}
	s.answer(last, Result{Status: Done})
	s.now += time.Minute
	if out, _ := s.Tick(s.now); len(out) > 0 || !s.Settled() {
		t.Errorf("after the end: got %+v, want nothing", out)
	}
}

func TestAnswerIsOverdueAfterTheResendInterval(t *testing.T) {
	s := newLoneHolder(t)
	if s.AnswerOverdue(s.now + time.Hour) {
		t.Error("something is owed, and nothing was asked")
	}
	if _, err := s.Lock(s.now, &Acquire{Scopes: []Scope{onePath("x")}}); err != nil {
		t.Fatal(err)
	}
	asked := sent[*Request](s)
	for later, want := range map[time.Duration]bool{0: false, resendInterval - 1: false, resendInterval: true} {
		if got := s.AnswerOverdue(s.now + later); got != want {
			t.Errorf("after %v: got %v, want %v", later, got, want)
		}
	}
	s.now += 3 * resendInterval / 2
	s.Tick(s.now) // it is sent again, and is still owed
	if !s.AnswerOverdue(s.now) {
		t.Error("what was said again is not owed")
	}
	s.answer(asked, deny(Taken))
	if s.AnswerOverdue(s.now + time.Hour) {
		t.Error("it is owed, and was answered")
	}

	s.now = s.Next()
	for s.now < s.lastKeepAlive+s.keepAliveInterval() {
		s.Tick(s.now)
		s.now = s.Next()
	}
	alive := sent[*KeepAlive](s)
	if next := s.Next(); next > s.now+resendInterval || !s.AnswerOverdue(s.now+resendInterval) || s.AnswerOverdue(s.now) {
		t.Errorf("of a KeepAlive at %v: Next is %v, owed %v", s.now, next, s.AnswerOverdue(s.now+resendInterval))
	}
	s.Receive(s.now, &Alive{Number: alive.Number, Session: alive.Session})
	if s.AnswerOverdue(s.now + time.Hour) {
		t.Error("the session is owed an answer, and has it")
	}
}

// Messages from a time without a leader are sent again as soon as there is one.
func TestRepeatResendsUnansweredMessages(t *testing.T) {
	s := newLoneHolder(t)
	if _, err := s.Lock(s.now, &Acquire{Scopes: []Scope{onePath("x")}}); err != nil {
		t.Fatal(err)
	}
	first := sent[*Request](s)
	if out, _ := s.Tick(s.now); len(out) > 0 {
		t.Errorf("got %+v, want nothing before there is a leader", out)
	}
	s.Repeat()
	if second := sent[*Request](s); second.Number != first.Number {
		t.Errorf("got %+v, want %+v once more", second, first)
	}
}

// An old grant, as for a restarted node that asks again, does not show when its TTL started.
func TestRepeatedGrantDoesNotRestartTheTTL(t *testing.T) {
	s := newLoneHolder(t)
	id, err := s.Lock(s.now, &Acquire{Request: RequestID{9}, Scopes: []Scope{onePath("x")}, TTL: time.Minute, Free: true})
	if err != nil {
		t.Fatal(err)
	}
	s.answer(sent[*Request](s), Result{Status: Granted, Grant: &Grant{Token: Token{1, 5}, Again: true}})
	if _, held := s.Valid(s.now, id); held {
		t.Error("it is held for a time that is not known")
	}
	renew := sent[*Renew](s)
	s.Receive(s.now, &Renewed{Number: renew.Number, Request: id, TTL: time.Minute})
	if _, held := s.Valid(s.now+time.Minute-1, id); !held {
		t.Error("it is not held, though its time has begun again")
	}
}

// An offline lock is checked out for a trip: it survives the session, and a restart of the node's process; it ends with
// its TTL.
func TestFreeLockSurvivesItsSession(t *testing.T) {
	q := newManualWorld(t)
	id := q.lock(1, &Acquire{Scopes: []Scope{onePath("a")}, Free: true, TTL: 7 * 24 * time.Hour, Why: "trip"})
	other := q.lock(2, &Acquire{Scopes: []Scope{onePath("b")}})
	q.nodes[1].cut = q.now + time.Hour
	q.run(30 * time.Minute)
	if !q.valid(1, id) || !q.usable(1, "a") {
		t.Error("it is gone with the session")
	}
	next := q.lock(2, &Acquire{Scopes: []Scope{onePath("a")}, Wait: time.Second})
	if e := q.mustTake(2, Waiting); e.Result.Blocker.Why != "trip" || !q.valid(2, other) || q.valid(2, next) {
		t.Errorf("another one is informed %+v", e.Result.Blocker)
	}
	q.nodes[1].cut = 0
	q.run(10 * time.Second)
	if !q.valid(1, id) || !q.nodes[1].holder.LeaseValid(q.nodes[1].clock()) {
		t.Error("it is gone on return")
	}
	q.nodes[1].start()
	q.hook(q.nodes[1])
	q.run(20 * time.Second)
	if e := q.mustTake(1, Got); e.Request != id || !q.valid(1, id) {
		t.Errorf("after a restart the node is informed %+v", e)
	}
	if err := q.nodes[1].holder.Unlock(q.nodes[1].clock(), id, nil, 0); err != nil {
		t.Fatal(err)
	}
	q.nodes[1].flush()
	q.run(time.Second)
	if got := q.nodes[0].table.Claims(onePath("a")); len(got) != 0 {
		t.Errorf("after unlock: %v", got)
	}
}

func TestRestartKeepsMoreFreeLocksThanOneMessageDescribes(t *testing.T) {
	q := newManualWorld(t)
	var ids []RequestID
	dir := strings.Repeat(strings.Repeat("d", 199)+"/", 10)
	for i := range 3 * maxStateBytes / len(dir) {
		ids = append(ids, q.lock(1, &Acquire{Scopes: []Scope{onePath(dir + strconv.Itoa(i))}, Free: true, TTL: time.Hour}))
	}
	q.nodes[1].start()
	q.hook(q.nodes[1])
	q.run(time.Minute)
	if kept := slices.DeleteFunc(slices.Clone(ids), func(id RequestID) bool { return !q.valid(1, id) }); len(kept) != len(ids) {
		t.Errorf("got %d locks after the restart, want %d", len(kept), len(ids))
	}
}

// A restarted node knows that its lock is shared, and so permits no changes.
func TestASharedLockIsSharedAfterARestart(t *testing.T) {
	q := newManualWorld(t)
	shared := q.lock(1, &Acquire{Scopes: []Scope{onePath("a")}, Free: true, TTL: time.Hour, Mode: Shared})
	permit := q.lock(1, &Acquire{Scopes: []Scope{onePath("b")}, Free: true, TTL: time.Hour, Mode: Permits, Permits: 2})
	alone := q.lock(1, &Acquire{Scopes: []Scope{onePath("c")}, Free: true, TTL: time.Hour})
	q.nodes[1].start()
	q.hook(q.nodes[1])
	q.run(20 * time.Second)
	for _, id := range []RequestID{shared, permit, alone} {
		if !q.valid(1, id) {
			t.Errorf("lock %x is not known any more", id)
		}
	}
	if q.usable(1, "a") || q.usable(1, "b") || !q.usable(1, "c") {
		t.Errorf("what may be changed without asking: shared %v, with a permit %v, held alone %v", q.usable(1, "a"), q.usable(1, "b"), q.usable(1, "c"))
	}
}

// Each new leader restarts all TTLs. A lock of several days still expires.
func TestLongTTLDoesNotRestartWithEachLeader(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	q := newManualWorld(t)
	const ttl = 3 * time.Hour
	begin := q.now
	id := q.lock(1, &Acquire{Scopes: []Scope{onePath("a")}, Free: true, TTL: ttl})
	for n := 1; q.valid(0, id) || len(q.nodes[0].table.Claims(onePath("a"))) > 0; n++ {
		q.run(25 * time.Minute)
		q.lead(n % simVoters)
		if q.now > begin+ttl*3/2 {
			t.Fatalf("the lock is there after %v", q.now-begin)
		}
	}
	if held := q.now - begin; held < ttl {
		t.Errorf("it ended after %v, want at least %v", held, ttl)
	}
	if len(q.log) > 300 {
		t.Errorf("%d commands in %v", len(q.log), q.now-begin)
	}
}

func TestSessionsSurviveAChangeOfLeader(t *testing.T) {
	q := newManualWorld(t)
	id := q.lock(1, &Acquire{Scopes: []Scope{onePath("a")}})
	other := q.lock(2, &Acquire{Scopes: []Scope{onePath("a")}, Wait: time.Minute})
	for n := range 6 {
		q.lead(n % simVoters)
		q.run(5 * time.Second)
		if !q.valid(1, id) {
			t.Fatalf("after %d leaders the lock is not valid", n+1)
		}
	}
	s := q.nodes[1]
	if err := s.holder.Unlock(s.clock(), id, []LastVersion{leftAt(onePath("a"), "v")}, s.holder.HighestIndex()); err != nil {
		t.Fatal(err)
	}
	s.flush()
	q.run(100 * time.Millisecond)
	if e := q.mustTake(2, Got); e.Request != other || len(e.Result.Grant.Left) != 1 {
		t.Errorf("the next one is informed %+v", e.Result)
	}
}

// When two tables merge, all sessions end. A node learns that at its next request, without waiting for a KeepAlive.
func TestRequestReopensALostSession(t *testing.T) {
	q := newManualWorld(t)
	b, err := Encode(&Raise{7})
	if err != nil {
		t.Fatal(err)
	}
	leader := q.nodes[q.leader]
	leader.commit(leader.server, Proposal{Command: b})
	for n := range simVoters {
		id := q.lock(n, &Acquire{Scopes: []Scope{onePath(string(rune('a' + n)))}})
		q.mustTake(n, SessionLost)
		q.run(200 * time.Millisecond)
		if !q.valid(n, id) {
			t.Errorf("node %d: no lock a moment later", n)
		}
	}
}
