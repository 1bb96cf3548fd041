package locking

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func (q *manualWorld) save(n int, paths ...string) {
	q.t.Helper()
	for _, path := range paths {
		q.use(n, path)
		q.endUse(n, path)
	}
}

func TestAnIdleDelegationShrinks(t *testing.T) {
	q := newManualWorld(t)
	q.save(1, "notes/a")
	q.answerRecalls(1, idleTime-time.Second)
	commands := len(q.log)
	q.save(1, "notes/b")
	if q.answerRecalls(1, idleTime-time.Second); len(q.log) != commands {
		t.Fatal("a delegation has shrunk although it was used")
	}
	q.answerRecalls(1, 2*time.Second)
	q.save(2, "books/db", "notes/c") // node 1 answers no recall
	if !q.usable(1, "notes/a") || !q.usable(1, "notes/b") || q.usable(1, "notes/d") {
		t.Error("not just the used paths remain")
	}
}

func TestARemnantOutlastsTheNextDelegation(t *testing.T) {
	q := newManualWorld(t)
	for i := range 10 * maxRemnant {
		q.save(1, fmt.Sprint(i), "document")
	}
	q.answerRecalls(1, idleTime+time.Second)
	q.save(1, "other")
	q.answerRecalls(1, idleTime+time.Second)
	held := q.nodes[1].holder.Held()
	if len(held) != 1 || len(held[0].Scopes) != maxRemnant || !q.usable(1, "document") || !q.usable(1, "other") {
		t.Errorf("got %v, want the last %d paths", held, maxRemnant)
	}
}

func TestAProgramKeepsItsLockWhenTheDelegationShrinks(t *testing.T) {
	q := newManualWorld(t)
	covered := q.useLong(1, "document")
	q.declare(1, "document")
	q.answerRecalls(1, idleTime+time.Second)
	if q.save(2, "other"); !covered() {
		t.Error("the lock is lost")
	}
}

func TestRemnantIsRecalledForABusyNode(t *testing.T) {
	q := newManualWorld(t)
	q.save(1, "a/note", "b/note")
	q.answerRecalls(1, idleTime+time.Second)
	for i := range maxRemnantBlocks + 1 {
		q.save(2, fmt.Sprint("a/", i))
		q.answerRecalls(1, 100*time.Millisecond)
	}
	if !q.usable(2, "a/new") || !q.usable(1, "b/note") {
		t.Error("not just the directory of the busy node has gone over")
	}
}

func TestAnUnansweredRecallIsOverdue(t *testing.T) {
	table := NewTable(nil)
	apply := func(c Command) { b, _ := Encode(c); table.Apply(table.Index()+1, b) }
	for n := byte(1); n <= 2; n++ {
		open := &Open{Request: RequestID{n}, Node: NodeID{n}, Length: time.Minute}
		apply(open)
		apply(&Acquire{
			Request: RequestID{n, 1}, Session: Session{open.Node, open.epoch()},
			Scopes: []Scope{onePath("a"), onePath("b")}[n-1:], Delegation: true, Wait: MaxWait,
		})
	}
	k := NewServer(table, 0)
	k.Tick(0)
	overdue := func(now time.Duration) []Claim {
		claims := table.Claims(tree(""))
		k.MarkOverdue(now, claims)
		return slices.DeleteFunc(claims, func(c Claim) bool { return !c.Overdue })
	}
	if got := overdue(overdueAfter / 2); len(got) > 0 {
		t.Errorf("right after the recall: got %v, want none", got)
	}
	if got := overdue(overdueAfter); len(got) != 1 || got[0].Scopes[0] != onePath("b") {
		t.Errorf("got %v, want the holder of b", got)
	}
}
