package lockservice

import (
	"fmt"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/locking"
	"resonate/locking/quorum"
)

func leaveVersions(scopes []locking.Scope) (out []locking.LastVersion) {
	for _, s := range scopes {
		out = append(out, locking.LastVersion{Scope: s, Version: "version"})
	}
	return out
}

// askFor returns the grant for c, or nil if it is refused.
func (n *node) askFor(c *locking.Acquire) *locking.Grant {
	got := make(chan *locking.Grant, 1)
	if _, err := n.d.AskFor(c, func(a RequestUpdate) {
		if a.Over() {
			got <- a.Grant
		}
	}); err != nil {
		n.t.Fatal(err)
	}
	return <-got
}

// TestExpiredLockIsReacquired has a laptop be away for longer than its session, while a program has locked a file.
func TestExpiredLockIsReacquired(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	file, dir := path("books/db"), locking.Scope{Kind: locking.Tree, Path: "books"}
	for what, c := range map[string]struct {
		meanwhile func(*node)
		want      bool
	}{
		"nothing happens":       {func(*node) {}, true},
		"other files are saved": {func(n *node) { n.delegated(path("note")); n.delegated(path("books/other")) }, true},
		"it is used":            {func(n *node) { n.delegated(file) }, false},
		"it is held":            {func(n *node) { n.mustLock(file, leaderTimeout) }, false},
		"it was locked":         {func(n *node) { n.unlock(n.mustLock(file, leaderTimeout), file) }, false},
		"its directory was":     {func(n *node) { n.unlock(n.mustLock(dir, leaderTimeout), dir) }, false},
	} {
		for _, shared := range []bool{false, true} {
			t.Run(fmt.Sprint(what, ", shared=", shared), func(t *testing.T) {
				inBubble(t, func(t *testing.T) {
					server := &node{t: t, id: locking.NodeID{1}, dir: t.TempDir(), left: leaveVersions}
					laptop := &node{t: t, id: locking.NodeID{2}, dir: t.TempDir(), left: leaveVersions, mobile: true}
					server.run()
					laptop.run()
					cut := connect(server, laptop)
					until(t, "the server leads", func() bool { return oneTable(t, server, laptop) == server })
					scopes, token := []locking.Scope{file}, laptop.ask(file).Token
					if shared {
						token = laptop.askFor(locking.SharedByProgram(scopes, "reader")).Token
						laptop.d.EndUse(file)
					} else {
						laptop.d.Declare(file, "writer")
					}
					time.Sleep(time.Second)
					cut()
					c.meanwhile(server)
					time.Sleep(20 * time.Second)
					connect(server, laptop)
					oneTable(t, server, laptop)
					g := laptop.askFor(locking.Regain(scopes, shared, "program"))
					if got := g != nil && laptop.d.Unbroken(token, g); got != c.want {
						t.Errorf("regained: got %v, want %v; grant %+v after %v", got, c.want, g, token)
					}
				})
			})
		}
	}
}

// TestAlwaysOnNodeKeepsItsLocksWhenLaptopsStop stops two laptops in both orders, with each node as the first voter.
func TestAlwaysOnNodeKeepsItsLocksWhenLaptopsStop(t *testing.T) {
	t.Parallel()
	for i := range 6 {
		inBubble(t, func(t *testing.T) {
			var nodes []*node
			for n := range 3 {
				id := locking.NodeID{byte(1 + (n+i)%3)}
				nodes = append(nodes, &node{t: t, id: id, dir: t.TempDir(), long: usualSession, mobile: n > 0})
				nodes[n].run()
				oneTable(t, nodes[n])
				for _, other := range nodes[:n] {
					connect(nodes[n], other)
				}
			}
			server, leader := nodes[0], oneTable(t, nodes...)
			held := server.mustLock(name("nightly"), leaderTimeout)
			all := []quorum.NodeID{nameOf(nodes[0].id), nameOf(nodes[1].id), nameOf(nodes[2].id)}
			if err := leader.d.quorum.SetVoters(t.Context(), all); err != nil { // until the next review
				t.Fatal(err)
			}
			time.Sleep(100 * time.Millisecond)
			for _, laptop := range []*node{nodes[1+i%2], nodes[2-i%2]} {
				laptop.d.ReleaseAll()
				laptop.kill()
			}
			time.Sleep(2 * usualSession)
			if server.mustLock(name("other"), 0); !server.d.Check(name("nightly"), held.Grant.Token) {
				t.Error("the server has lost its lock")
			}
		})
	}
}
