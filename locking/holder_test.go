package locking

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// A manualWorld is a world in which nothing fails by itself, and all is done by the test.
type manualWorld struct {
	*world
	events [][]Event // of each node
}

func newManualWorld(t testing.TB) *manualWorld {
	q := &manualWorld{world: newWorld(t, 1, simVoters, false), events: make([][]Event, simVoters)}
	q.still = true
	for _, s := range q.nodes {
		q.hook(s)
	}
	q.run(3 * time.Second)
	for _, s := range q.nodes {
		if !s.holder.LeaseValid(s.clock()) {
			t.Fatalf("node %d has no session after 3 s", s.n)
		}
	}
	return q
}

func (q *manualWorld) hook(s *simNode) {
	s.app.stopped = true
	s.app.hook = func(e Event) { q.events[s.n] = append(q.events[s.n], e) }
}

// take returns the last event of a kind on a node since take was called for it last.
func (q *manualWorld) take(n int, what EventKind) (found *Event) {
	for _, e := range q.events[n] {
		if e.What == what {
			found = &e
		}
	}
	if found != nil {
		q.events[n] = nil
	}
	return found
}

// mustTake is take for what must have happened.
func (q *manualWorld) mustTake(n int, what EventKind) *Event {
	q.t.Helper()
	e := q.take(n, what)
	if e == nil {
		q.t.Fatalf("node %d: no event %d, but %+v", n, what, q.events[n])
	}
	return e
}

// use begins a use on a node, asking for it where that is needed, and waits for d at most.
func (q *manualWorld) use(n int, path string) {
	q.t.Helper()
	s := q.nodes[n]
	if _, ok := s.holder.Use(s.clock(), onePath(path)); ok {
		return
	}
	q.ask(n, path)
	q.run(100 * time.Millisecond)
	q.mustTake(n, Got)
}

func (q *manualWorld) ask(n int, path string) {
	q.t.Helper()
	s := q.nodes[n]
	if _, err := s.holder.Ask(s.clock(), []Scope{onePath(path)}, time.Minute); err != nil {
		q.t.Fatal(err)
	}
	s.flush()
}

func (q *manualWorld) endUse(n int, path string) {
	q.nodes[n].holder.EndUse(onePath(path))
	q.nodes[n].flush()
}

// give answers a Give with the versions left behind.
func (q *manualWorld) give(n int, version string) []Scope {
	q.t.Helper()
	e := q.mustTake(n, Give)
	var left []LastVersion
	for _, s := range e.Scopes {
		left = append(left, leftAt(s, version))
	}
	s := q.nodes[n]
	if err := s.holder.Give(s.clock(), e.Request, left, s.holder.HighestIndex()); err != nil {
		q.t.Fatal(err)
	}
	s.flush()
	return e.Scopes
}

func (q *manualWorld) lock(n int, c *Acquire) RequestID {
	q.t.Helper()
	s := q.nodes[n]
	id, err := s.holder.Lock(s.clock(), c)
	if err != nil {
		q.t.Fatal(err)
	}
	s.flush()
	q.run(100 * time.Millisecond)
	return id
}

func (q *manualWorld) valid(n int, id RequestID) bool {
	_, ok := q.nodes[n].holder.Valid(q.nodes[n].clock(), id)
	return ok
}

// usable reports whether a node may use a path without asking.
func (q *manualWorld) usable(n int, path string) bool {
	s := q.nodes[n]
	if _, ok := s.holder.Use(s.clock(), onePath(path)); ok {
		s.holder.EndUse(onePath(path))
		return true
	}
	return false
}

func TestLoneWriterSendsOneRequest(t *testing.T) {
	q := newManualWorld(t)
	q.use(1, "a/b/c")
	q.endUse(1, "a/b/c")
	commands := len(q.log)
	for _, path := range []string{"a/b/c", "a/d", "x/y/z"} {
		if !q.usable(1, path) {
			t.Errorf("%s: not usable under the delegation", path)
		}
	}
	q.answerRecalls(1, time.Minute)
	if got := len(q.log) - commands; got != 2 {
		t.Errorf("%d commands in a quiet minute, want the two that shrink the delegation", got)
	}
	if !q.usable(1, "a/b/c") {
		t.Error("the delegation was not kept")
	}
}

func TestRecallReleasesOnlyPartOfADelegation(t *testing.T) {
	q := newManualWorld(t)
	q.use(1, "docs/x")
	q.endUse(1, "docs/x")
	q.ask(2, "docs/y")
	q.run(100 * time.Millisecond)
	if got := q.give(1, "v1"); !slices.Equal(got, []Scope{tree("docs")}) {
		t.Errorf("gives %v, want docs/", got)
	}
	q.run(100 * time.Millisecond)
	g := q.mustTake(2, Got).Result.Grant
	if len(g.Left) != 1 || g.Left[0].Version != "v1" || g.Unknown {
		t.Errorf("got %+v, want what was left", g)
	}
	if q.usable(1, "docs/x") || !q.usable(1, "src/x") || q.usable(2, "src/x") {
		t.Error("not just docs/ has gone over")
	}
	// Now each asks for a path of its own in docs/: for a while no more than that path goes over.
	q.endUse(2, "docs/y")
	q.ask(1, "docs/x")
	q.run(100 * time.Millisecond)
	if got := q.give(2, "v2"); !slices.Equal(got, []Scope{onePath("docs/x")}) {
		t.Errorf("gives %v, want docs/x alone", got)
	}
	q.run(100 * time.Millisecond)
	q.mustTake(1, Got)
	q.endUse(1, "docs/x")
	for range 100 {
		if !q.usable(1, "docs/x") || !q.usable(2, "docs/y") {
			t.Fatal("two who edit in one directory take from each other what they hold")
		}
		q.run(100 * time.Millisecond)
	}
}

func TestARecallWaitsForUses(t *testing.T) {
	q := newManualWorld(t)
	q.use(1, "a")
	q.ask(2, "a")
	q.run(20 * time.Second)
	if q.take(1, Give) != nil || q.take(2, Got) != nil {
		t.Fatal("what is in use was given up")
	}
	if q.usable(1, "a") {
		t.Error("what is asked back is used again")
	}
	if !q.usable(1, "b") {
		t.Error("what is not asked back is not usable")
	}
	q.endUse(1, "a")
	q.give(1, "v1")
	q.run(100 * time.Millisecond)
	q.mustTake(2, Got)
}

// TestRecalledScopeIsReleasedOnceUnused checks that a recalled scope is returned as soon as it is unused, without a
// second recall.
func TestRecalledScopeIsReleasedOnceUnused(t *testing.T) {
	const soon = 100 * time.Millisecond
	t.Run("uses end one after the other", func(t *testing.T) {
		q := newManualWorld(t)
		q.use(1, "a/x")
		q.use(1, "b/x")
		s := q.nodes[2]
		if _, err := s.holder.Ask(s.clock(), []Scope{onePath("a/x"), onePath("b/x")}, time.Minute); err != nil {
			t.Fatal(err)
		}
		s.flush()
		q.run(soon)
		q.endUse(1, "a/x")
		q.endUse(1, "b/x") // while the versions for the first are being looked up
		q.give(1, "v1")
		q.run(soon)
		q.give(1, "v1")
		q.run(soon)
		q.mustTake(2, Got)
	})
	t.Run("another is in use", func(t *testing.T) {
		q := newManualWorld(t)
		q.use(1, "a/x")
		q.ask(2, "a/x")
		q.run(soon)
		q.ask(0, "b/x")
		q.run(soon)
		q.give(1, "v1")
		q.run(soon)
		q.mustTake(0, Got)
	})
	t.Run("the holder was out of reach", func(t *testing.T) {
		q := newManualWorld(t)
		q.use(1, "a/x")
		q.endUse(1, "a/x")
		s := q.nodes[1]
		s.cut = q.now + time.Minute
		q.ask(2, "a/x")
		q.run(soon)
		s.cut = 0
		s.holder.Repeat()
		s.flush()
		q.run(soon)
		q.give(1, "v1")
		q.run(soon)
		q.mustTake(2, Got)
	})
	t.Run("another is being given", func(t *testing.T) {
		q := newManualWorld(t)
		q.use(1, "a/x")
		q.endUse(1, "a/x")
		q.ask(2, "a/x")
		q.run(soon)
		q.ask(0, "b/x")
		q.run(soon)
		q.give(1, "v1")
		q.run(soon)
		q.give(1, "v1")
		q.run(soon)
		q.mustTake(0, Got)
		q.mustTake(2, Got)
	})
}

func TestWideDelegationIsRequestedAgainAfterHysteresis(t *testing.T) {
	q := newManualWorld(t)
	q.use(1, "a/x")
	q.endUse(1, "a/x")
	q.ask(2, "a/y")
	q.run(100 * time.Millisecond)
	q.give(1, "v1")
	q.run(100 * time.Millisecond)
	id := q.mustTake(2, Got).Request
	q.endUse(2, "a/y")
	s := q.nodes[2]
	if err := s.holder.Unlock(s.clock(), id, nil, s.holder.HighestIndex()); err != nil {
		t.Fatal(err)
	}
	s.flush()
	for range hysteresis / time.Second {
		q.save(1, "busy")
		q.run(time.Second)
	}
	q.use(1, "a/x")
	q.run(100 * time.Millisecond)
	claims := q.nodes[0].table.Claims(tree(""))
	if len(claims) != 1 || claims[0].Scopes[0] != tree("") || len(claims[0].Except) != 0 {
		t.Errorf("the table has %v, want one delegation over all", claims)
	}
	if !q.nodes[1].holder.Check(q.nodes[1].clock(), onePath("b"), claims[0].Token) {
		t.Error("a use under it is not covered")
	}
}

func TestSilentHolderLosesItsLocks(t *testing.T) {
	q := newManualWorld(t)
	id := q.lock(1, &Acquire{Scopes: []Scope{onePath("a")}})
	other := q.lock(2, &Acquire{Scopes: []Scope{onePath("a")}, Wait: time.Minute})
	q.nodes[1].cut = q.now + time.Hour
	for q.now < time.Minute && !q.valid(2, other) {
		q.run(100 * time.Millisecond)
		if q.valid(1, id) && q.valid(2, other) {
			t.Fatal("two are sure to hold it")
		}
	}
	if !q.valid(2, other) {
		t.Fatal("nobody else got it")
	}
	if !q.mustTake(2, Got).Result.Grant.Unknown {
		t.Error("the next one is not notified that nobody knows what was left")
	}
	q.nodes[1].cut = 0
	q.run(5 * time.Second)
	if e := q.mustTake(1, SessionValid); e == nil || q.valid(1, id) {
		t.Error("the old session's lock came back")
	}
}

func TestSuspendInvalidatesTheLease(t *testing.T) {
	q := newManualWorld(t)
	id := q.lock(1, &Acquire{Scopes: []Scope{onePath("a")}})
	s := q.nodes[1]
	s.paused = q.now + 4*time.Second // the session would last longer
	q.run(4*time.Second - time.Millisecond)
	if q.valid(1, id) || q.usable(1, "a") {
		t.Error("counts on its session after a gap")
	}
	q.run(time.Second)
	if !q.valid(1, id) {
		t.Error("does not count on it after the leader was heard")
	}
}

// Where the clock stops during suspend, neither the lease nor an answer from before it counts.
func TestResumeDropsTheLease(t *testing.T) {
	s := newLoneHolder(t)
	s.now += MaxLength / 4
	s.Probe()
	before := sent[*KeepAlive](s)
	s.now += time.Millisecond
	s.Resumed(s.now)
	s.Receive(s.now, &Alive{Number: before.Number, Session: before.Session})
	if s.LeaseValid(s.now) {
		t.Error("the lease is valid after a suspend")
	}
	after := sent[*KeepAlive](s)
	s.Receive(s.now, &Alive{Number: after.Number, Session: after.Session})
	if !s.LeaseValid(s.now) {
		t.Error("the lease is not valid after the leader has answered")
	}
}

func TestLockExpiresUnlessItsTTLIsRenewed(t *testing.T) {
	q := newManualWorld(t)
	id := q.lock(1, &Acquire{Scopes: []Scope{named("n")}, TTL: 2 * time.Second})
	next := q.lock(2, &Acquire{Scopes: []Scope{named("n")}, TTL: 2 * time.Second, Wait: time.Minute})
	for range 5 {
		q.run(time.Second)
		s := q.nodes[1]
		s.holder.Renew(s.clock(), id, 0)
		s.flush()
	}
	if !q.valid(1, id) || q.valid(2, next) {
		t.Fatal("a lock that is renewed ends")
	}
	for range 40 {
		q.run(100 * time.Millisecond)
		if q.valid(1, id) && q.valid(2, next) {
			t.Fatal("two are sure to hold it")
		}
		if q.take(2, Got) != nil {
			break
		}
	}
	q.run(50 * time.Millisecond)
	if !q.valid(2, next) {
		t.Error("the next one does not hold it, though its time has just begun")
	}
	if e := q.take(1, Lost); e == nil || e.Cause != Expired {
		t.Errorf("the first one was informed %+v", e)
	}
}

func TestQueuedRequestTimesOut(t *testing.T) {
	q := newManualWorld(t)
	q.lock(1, &Acquire{Scopes: []Scope{named("n")}})
	q.lock(2, &Acquire{Scopes: []Scope{named("n")}, Wait: 5 * time.Second})
	if e := q.mustTake(2, Waiting); e.Result.Blocker == nil || e.Result.Blocker.Host != "host1" {
		t.Errorf("reported %+v, want who is in the way", e.Result)
	}
	q.run(4 * time.Second)
	if q.take(2, Refusal) != nil {
		t.Fatal("it ended too early")
	}
	q.run(3 * time.Second)
	if e := q.mustTake(2, Refusal); e.Cause != TimedOut {
		t.Errorf("reported %+v, want that it has waited long enough", e)
	}
}

func TestForcedReleaseNotifiesTheHolder(t *testing.T) {
	q := newManualWorld(t)
	id := q.lock(1, &Acquire{Scopes: []Scope{onePath("a")}})
	s := q.nodes[2]
	claim := s.table.Claims(onePath("a"))[0]
	if err := s.holder.Force(s.clock(), id, claim.Token, "carol"); err != nil {
		t.Fatal(err)
	}
	s.flush()
	q.run(100 * time.Millisecond)
	if e := q.mustTake(1, Lost); e.Cause != Forced || q.valid(1, id) {
		t.Errorf("reported %+v, want that it was forced", e)
	}
}

func TestNodeMayNotActForAnother(t *testing.T) {
	k := NewServer(NewTable(nil), 0)
	a := Session{nodeID(1), 1}
	for _, c := range []Command{
		&Open{Request: id(1), Node: nodeID(1), Length: minLength}, &Close{a, Closed}, &Close{Session{nodeID(2), 1}, Expired},
		lock(1, a, onePath("p")), &Narrow{Request: id(1), Session: a, Except: []Scope{onePath("p")}},
		&End{Endings: []Ending{{Request: id(1)}}, Cause: Expired}, &Age{}, &Raise{5},
	} {
		k.Receive(0, nodeID(2), &Request{Number: 1, Command: encode(t, c)})
		out := k.Tick(0)
		if len(out.Propose) > 0 || len(out.Send) != 1 {
			t.Errorf("%T: %+v", c, out)
		}
	}
}

// messages are messages of every kind, with next to nothing in them, and with everything.
func messages() []Message {
	s := Session{nodeID(1), 5}
	return []Message{
		&Request{}, &Request{1, []byte("c")}, &Answer{}, &Answer{1, 2, []byte("r")}, &KeepAlive{}, &KeepAlive{1, s, 3},
		&Alive{}, &Alive{1, s, true}, &Renew{}, &Renew{1, id(2), time.Hour}, &Renewed{}, &Renewed{1, id(2), time.Hour},
		&ClaimUpdate{}, &ClaimUpdate{id(1), 2, 3, time.Second, []byte("r")}, &Gone{}, &Gone{id(1), Token{1, 2}, Forced, "b: why"},
		&Recall{}, &Recall{id(1), Token{1, 2}, []Scope{tree(""), onePath("a")}},
		&State{}, &State{s, 9, []ClaimState{{Request: id(1), Token: Token{1, 2}}, {Request: id(2), Free: []Scope{named("n")}}}},
		&State{s, 9, []ClaimState{{Request: id(3), Token: Token{1, 2}, Free: []Scope{tree("d")}, Mode: Shared}}},
		&WaitReport{}, &WaitReport{id(1), onePath("a"), []Scope{onePath("b"), onePath("c")}},
	}
}

// A late grant does not show when its TTL started, so it is valid only once the leader confirms it.
func TestALateGrantIsNotTrusted(t *testing.T) {
	q := newManualWorld(t)
	id := q.lock(1, &Acquire{Scopes: []Scope{named("n")}, TTL: 3 * time.Second, Wait: time.Minute, Request: id(7)})
	q.mustTake(1, Got)
	s := q.nodes[1]
	k := s.holder.claims[id]
	for _, number := range []uint64{0, s.holder.number} { // no message that is known; one of now
		q.run(100 * time.Millisecond)
		k.token, k.deadline, k.index = Token{}, 0, 0
		r := Result{Status: Granted, Grant: &Grant{Token: Token{0, 99}}}
		s.holder.Receive(s.clock(), &ClaimUpdate{Request: id, Index: 99, Number: number, Remaining: time.Hour, Result: r.encode()})
		want := number != 0
		if got := q.valid(1, id); got != want {
			t.Errorf("reported after message %d: valid %v, want %v", number, got, want)
		}
		if want && k.deadline > s.clock()+3*time.Second {
			t.Errorf("valid for %v, want at most its TTL", k.deadline-s.clock())
		}
	}
}

// A loneHolder is a holder whose messages a test answers itself.
type loneHolder struct {
	t *testing.T
	*Holder
	now time.Duration
}

// sent returns the last message of a kind that the holder sends now.
func sent[M Message](s *loneHolder) M {
	s.t.Helper()
	var found M
	ok := false
	out, _ := s.Tick(s.now)
	for _, m := range out {
		if m, is := m.(M); is {
			found, ok = m, true
		}
	}
	if !ok {
		s.t.Fatalf("got %+v, want a %T among them", out, found)
	}
	return found
}

func (s *loneHolder) answer(m *Request, r Result) {
	s.Receive(s.now, &Answer{Number: m.Number, Index: 7, Result: r.encode()})
}

// command returns a request's command.
func (s *loneHolder) command(m *Request) Command {
	s.t.Helper()
	c, err := decodeCommand(m.Command)
	if err != nil {
		s.t.Fatal(err)
	}
	return c
}

// begin has the holder open a session, and count on it.
func (s *loneHolder) begin() {
	s.t.Helper()
	open := sent[*Request](s)
	s.answer(open, Result{Status: Done, Epoch: s.command(open).(*Open).epoch()})
	alive := sent[*KeepAlive](s)
	s.Receive(s.now, &Alive{Number: alive.Number, Session: alive.Session})
	if !s.LeaseValid(s.now) {
		s.t.Fatal("the session is not sure")
	}
}

func newLoneHolder(t *testing.T) *loneHolder {
	next := byte(0)
	s := &loneHolder{t: t, now: time.Hour, Holder: NewHolder(nodeID(1), "a", MaxLength, time.Hour, func() RequestID { next++; return RequestID{next} })}
	s.begin()
	return s
}

// The versions of many paths may not fit in a command. The delegation is still released, and the next holder asks all
// peers.
func TestDelegationIsReleasedIfItsVersionsDoNotFit(t *testing.T) {
	t.Parallel()
	s := newLoneHolder(t)
	var paths []Scope
	var left []LastVersion
	for i := range 3900 {
		paths = append(paths, onePath(fmt.Sprintf("%0128d", i)))
		left = append(left, leftAt(paths[i], "version"))
	}
	id, err := s.Ask(s.now, paths, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	s.answer(sent[*Request](s), Result{Status: Granted, Grant: &Grant{Token: Token{1, 7}}})
	s.Receive(s.now, &Recall{Request: id, Token: Token{1, 7}, Needed: []Scope{tree("")}})
	for _, p := range paths {
		s.EndUse(p)
	}
	if err := s.Give(s.now, id, left, s.HighestIndex()); err != nil {
		t.Fatal(err)
	}
	end, ok := s.command(sent[*Request](s)).(*End)
	if !ok || end.Endings[0].Request != id || end.Cause != Abandoned {
		t.Errorf("got %+v, want its end, and that nobody can say what was left", end)
	}
	if h := s.Held(); len(h) > 0 {
		t.Errorf("it is held still, and %d in all", len(h))
	}
}
