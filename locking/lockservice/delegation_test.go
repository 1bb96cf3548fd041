package lockservice

import (
	"testing"
	"time"

	"resonate/locking"
)

// ask asks for a delegation, and waits for it.
func (n *node) ask(s locking.Scope) *locking.Grant {
	n.t.Helper()
	got := make(chan RequestUpdate, 1)
	onAnswer := func(a RequestUpdate) {
		if a.Over() {
			got <- a
		}
	}
	if _, err := n.d.Ask([]locking.Scope{s}, 10*time.Second, onAnswer); err != nil {
		n.t.Fatal(err)
	}
	o := <-got
	if o.Err != nil {
		n.t.Fatalf("ask for %v: %v", s, o.Err)
	}
	return o.Grant
}

// TestDelegationIsRecalled has one node work alone in the folder, until another asks for a part. The grant carries the
// first node's versions.
func TestDelegationIsRecalled(t *testing.T) {
	t.Parallel()
	inBubble(t, func(t *testing.T) {
		a, b := start(t, 1, t.TempDir()), start(t, 2, t.TempDir())
		a.left = func(scopes []locking.Scope) (out []locking.LastVersion) {
			for _, s := range scopes {
				out = append(out, locking.LastVersion{Scope: s, Version: "version 7"})
			}
			return out
		}
		connect(a, b)
		oneTable(t, a, b)
		g := a.ask(path("docs/x"))
		a.d.EndUse(path("docs/x"))
		if token, ok := a.d.Use(path("other/y")); !ok || token != g.Token {
			t.Fatalf("use of another path: got %v, %v; want it under the delegation of all", token, ok)
		}
		theirs := b.ask(path("docs/z")) // while a uses other/y
		if theirs.Token.Compare(g.Token) <= 0 {
			t.Errorf("token: got %v, want above %v", theirs.Token, g.Token)
		}
		if len(theirs.Left) == 0 || theirs.Left[0].Version != "version 7" {
			t.Errorf("left behind: got %+v, want version 7", theirs.Left)
		}
		if _, ok := a.d.Use(path("docs/z")); ok {
			t.Error("a still uses what it has given up")
		}
		if !a.d.Check(path("other/y"), g.Token) {
			t.Error("a has lost what nobody asked for")
		}
		a.d.EndUse(path("other/y"))
	})
}

// delegated has a delegation, uses it, and leaves it.
func (n *node) delegated(s locking.Scope) {
	n.t.Helper()
	got := make(chan RequestUpdate, 1)
	if _, err := n.d.Ask([]locking.Scope{s}, 20*time.Second, func(a RequestUpdate) {
		if a.Over() {
			got <- a
		}
	}); err != nil {
		n.t.Fatal(err)
	}
	if a := <-got; a.Err != nil {
		n.t.Fatalf("delegation over %v: %v", s, a.Err)
	}
	n.d.EndUse(s)
}
