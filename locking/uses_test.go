package locking

import (
	"fmt"
	"testing"
	"time"
)

// answerRecalls answers each recall of a node, while some time passes.
func (q *manualWorld) answerRecalls(n int, d time.Duration) {
	s := q.nodes[n]
	for ; d > 0; d -= 10 * time.Millisecond {
		events := q.events[n]
		q.events[n] = nil
		for _, e := range events {
			if e.What != Give {
				q.events[n] = append(q.events[n], e)
			} else if err := s.holder.Give(s.clock(), e.Request, nil, s.holder.HighestIndex()); err != nil {
				q.t.Fatal(err)
			}
		}
		s.flush()
		q.run(10 * time.Millisecond)
	}
}

// useLong begins a use under a delegation of the whole folder, and returns whether it is still covered.
func (q *manualWorld) useLong(n int, path string) (covered func() bool) {
	q.use(n, "first")
	q.endUse(n, "first")
	s := q.nodes[n]
	token, _ := s.holder.Use(s.clock(), onePath(path))
	return func() bool { return s.holder.Check(s.clock(), onePath(path), token) }
}

func (q *manualWorld) declare(n int, path string) {
	s := q.nodes[n]
	s.holder.Declare(s.clock(), onePath(path), "editor")
	s.flush()
	q.answerRecalls(n, 200*time.Millisecond)
}

// saveMany has node 2 use more paths than a delegation of node 1 can exclude, each within half a second.
func (q *manualWorld) saveMany() {
	q.t.Helper()
	for i := range 3 * MaxExcept {
		path := fmt.Sprint("letter", i)
		q.ask(2, path)
		if q.answerRecalls(1, 500*time.Millisecond); q.take(2, Got) == nil {
			q.t.Fatalf("%s was not granted", path)
		}
		q.endUse(2, path)
	}
}

func TestLongUseBlocksNoOtherPath(t *testing.T) {
	for _, declared := range []bool{false, true} {
		for _, waiter := range []string{"none", "delegation", "explicit", "tree"} {
			t.Run(fmt.Sprint("declared=", declared, ",waiter=", waiter), func(t *testing.T) {
				q := newManualWorld(t)
				covered := q.useLong(1, "document")
				switch waiter {
				case "delegation":
					q.lock(0, &Acquire{Scopes: []Scope{onePath("document")}, Delegation: true, Wait: MaxWait})
				case "explicit":
					q.lock(0, &Acquire{Scopes: []Scope{onePath("document")}, Wait: MaxWait})
				case "tree":
					q.lock(0, &Acquire{Scopes: []Scope{tree("")}, Delegation: true, Wait: MaxWait})
				}
				if declared {
					q.declare(1, "document")
				}
				q.saveMany()
				if !covered() {
					t.Error("the use has lost its lock")
				}
				q.ask(2, "document")
				if q.answerRecalls(1, time.Second); q.take(2, Got) != nil || q.take(0, Got) != nil {
					t.Fatal("the document was granted while it is in use")
				}
				q.endUse(1, "document")
				q.answerRecalls(1, time.Second)
				q.mustTake(2, Got)
			})
		}
	}
}

func TestAWaiterSeesTheProgram(t *testing.T) {
	q := newManualWorld(t)
	q.useLong(1, "document")
	q.declare(1, "document")
	id := q.lock(2, &Acquire{Scopes: []Scope{onePath("document")}, Delegation: true, Wait: MaxWait})
	q.answerRecalls(1, 100*time.Millisecond)
	q.nodes[2].holder.Refresh(q.nodes[2].clock(), id)
	q.nodes[2].flush()
	q.run(100 * time.Millisecond)
	if b := q.mustTake(2, Waiting).Result.Blocker; !b.OfProgram() || !b.Firm() || b.Explicit() || b.Owner != "editor" {
		t.Errorf("blocked by %+v, want the program's claim", b)
	}
}

func TestAnExplicitRequestKeepsItsPlace(t *testing.T) {
	q := newManualWorld(t)
	q.useLong(1, "document")
	id := q.lock(2, &Acquire{Scopes: []Scope{onePath("document")}, Wait: MaxWait})
	q.declare(1, "document")
	q.endUse(1, "document")
	if q.answerRecalls(1, time.Second); !q.valid(2, id) {
		t.Errorf("not granted: %+v", q.events[2])
	}
}

func TestDedicatedClaimDoesNotReviveALostUse(t *testing.T) {
	q := newManualWorld(t)
	covered := q.useLong(1, "document")
	d := q.nodes[1].holder.Held()[0]
	if err := q.nodes[2].holder.Force(q.nodes[2].clock(), d.Request, d.Token, "test"); err != nil {
		t.Fatal(err)
	}
	q.nodes[2].flush()
	q.run(100 * time.Millisecond)
	if q.declare(1, "document"); covered() || len(q.nodes[1].holder.Held()) > 0 {
		t.Errorf("covered: %v, held: %v; want neither", covered(), q.nodes[1].holder.Held())
	}
}

func TestPartsOfAUseKeepItsDedicatedClaim(t *testing.T) {
	q := newManualWorld(t)
	q.useLong(1, "other")
	s := q.nodes[1]
	token, _ := s.holder.Use(s.clock(), tree("dir"))
	q.saveMany()
	s.holder.NarrowUse([]Scope{tree("dir")}, []Scope{onePath("dir/x")})
	q.ask(2, "dir/y")
	q.answerRecalls(1, time.Second)
	q.mustTake(2, Got)
	if !s.holder.Check(s.clock(), onePath("dir/x"), token) {
		t.Error("the part has lost its lock")
	}
}

func TestOfTwoUpgradesTheLaterIsRefused(t *testing.T) {
	q := newManualWorld(t)
	file := []Scope{onePath("file")}
	first, second := q.lock(1, SharedByProgram(file, "a")), q.lock(2, SharedByProgram(file, "b"))
	if !q.valid(1, first) || !q.valid(2, second) || q.usable(1, "file") {
		t.Fatal("want two shared locks, which allow no change")
	}
	q.lock(0, &Acquire{Scopes: file, Wait: MaxWait}) // both must get past this one
	up := q.lock(1, Upgrade(file))
	q.lock(2, Upgrade(file))
	if e := q.mustTake(2, Refusal); e.By != Deadlock || q.valid(1, up) {
		t.Fatalf("refused by %q, first upgrade granted: %v; want a deadlock, and not yet", e.By, q.valid(1, up))
	}
	if err := q.nodes[2].holder.Unlock(q.nodes[2].clock(), second, nil, 0); err != nil {
		t.Fatal(err)
	}
	q.nodes[2].flush()
	if q.run(200 * time.Millisecond); !q.valid(1, up) {
		t.Error("the first upgrade was not granted")
	}
}

func TestLoanBlocksNoOtherPath(t *testing.T) {
	q := newManualWorld(t)
	q.use(1, "first")
	q.endUse(1, "first")
	s := q.nodes[1]
	loan := s.holder.Lend(s.clock(), []Scope{onePath("lent")})
	for i := range MaxExcept + 1 {
		q.ask(2, fmt.Sprint("letter", i))
	}
	q.answerRecalls(1, loanWait/2)
	for i := range MaxExcept + 1 {
		if !q.usable(2, fmt.Sprint("letter", i)) {
			t.Fatalf("letter%d was not granted", i)
		}
	}
	if !s.holder.Lends(loan) || !s.holder.Check(s.clock(), onePath("lent"), loan.Token) {
		t.Error("the loan has lost its lock")
	}
}
