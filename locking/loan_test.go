package locking

import (
	"testing"
	"time"
)

// lends has node 0 get a delegation, and lend the path "f" of it.
func (q *manualWorld) lends() (*simNode, *Loan) {
	q.t.Helper()
	s := q.nodes[0]
	q.use(0, "f")
	if s.holder.Lend(s.clock(), []Scope{onePath("f")}) != nil {
		q.t.Fatal("a path that is in use was lent")
	}
	s.holder.EndUse(onePath("f"))
	l := s.holder.Lend(s.clock(), []Scope{onePath("f")})
	if l == nil {
		q.t.Fatal("a path that rests under a delegation was not lent")
	}
	return s, l
}

// TestLoanIsExclusive has the lender, or another node, ask for a path that is lent.
func TestLoanIsExclusive(t *testing.T) {
	for asker := range 2 {
		q := newManualWorld(t)
		s, l := q.lends()
		if _, ok := s.holder.Use(s.clock(), onePath("f")); ok || s.holder.Lend(s.clock(), l.Scopes) != nil {
			t.Error("a path that is lent was used, or lent again")
		}
		q.ask(asker, "f")
		q.run(LoanLength)
		if q.take(asker, Got) != nil || q.take(0, Give) != nil {
			t.Fatalf("node %d has got a path that is lent", asker)
		}
		s.holder.EndLoan(l)
		q.run(resendInterval + 100*time.Millisecond)
		if asker != 0 {
			q.give(0, "v")
			q.run(100 * time.Millisecond)
		}
		if q.mustTake(asker, Got).Result.Grant.Token.Compare(l.Token) <= 0 {
			t.Errorf("node %d has no higher token than the borrower had", asker)
		}
	}
}

// TestExpiredLoanIsFenced has a loan never come back.
func TestExpiredLoanIsFenced(t *testing.T) {
	for asker := range 2 {
		q := newManualWorld(t)
		s, l := q.lends()
		q.run(3 * loanWait)
		if _, ok := s.holder.Use(s.clock(), onePath("f")); ok || s.holder.Lends(l) {
			t.Fatal("the lender goes on under the borrower's token, or waits for ever")
		}
		q.give(0, "older than the borrower's")
		q.ask(asker, "f")
		q.run(100 * time.Millisecond)
		if g := q.mustTake(asker, Got).Result.Grant; g.Token.Compare(l.Token) <= 0 || !g.Unknown {
			t.Errorf("node %d: got %+v; want a token above %v, and that the newest version is unknown", asker, g, l.Token)
		}
	}
}

func TestOnlyUncontestedDelegationsAreLent(t *testing.T) {
	q := newManualWorld(t)
	s, l := q.lends()
	s.holder.EndLoan(l)
	if other := q.nodes[1]; other.holder.Lend(other.clock(), l.Scopes) != nil {
		t.Error("a node has lent what another holds")
	}
	if _, err := s.holder.Lock(s.clock(), &Acquire{Scopes: l.Scopes}); err != nil {
		t.Fatal(err)
	}
	if s.holder.Lend(s.clock(), l.Scopes) != nil {
		t.Error("a node has lent what somebody locks there")
	}
	s.holder.leaseEnd = s.clock() + LoanLength
	if s.holder.Lend(s.clock(), []Scope{onePath("g")}) != nil {
		t.Error("a loan outlasts the session")
	}
}

// TestCrashEndsDelegationsButNotExplicitLocks reports to the leader that a node's process is gone.
func TestCrashEndsDelegationsButNotExplicitLocks(t *testing.T) {
	q := newManualWorld(t)
	s := q.nodes[0]
	q.use(0, "f")
	explicit, err := s.holder.Lock(s.clock(), &Acquire{Scopes: []Scope{{Name, "job"}}})
	if err != nil {
		t.Fatal(err)
	}
	q.ask(1, "f")
	q.run(time.Second)
	for _, n := range q.nodes {
		if n.server != nil {
			n.server.Crashed(n.clock(), s.holder.node)
		}
	}
	q.run(time.Second)
	if !q.mustTake(1, Got).Result.Grant.Unknown {
		t.Error("the next holder is not asked to ask all for the newest version")
	}
	if _, held := s.holder.Valid(s.clock(), explicit); !held {
		t.Error("an explicit lock has ended before its session")
	}
}
