package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"resonate/locking"
)

// withTwoSites runs a test on the nodes A and B of one site, and C of another. A has the delegation of the file "f".
func withTwoSites(t *testing.T, test func(t *testing.T, c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := startCluster(t, newDice(1), shape{sites: []string{"x", "x", "y"}, locks: true})
		time.Sleep(time.Minute) // their lock tables become one
		c.nodes[0].edit("1\n2\n3\n4\n5\n")
		c.mustAgree()
		test(t, c)
	})
}

func (n *node) edit(text string) {
	n.c.must(os.WriteFile(filepath.Join(n.dir, "f"), []byte(text), 0o644))
}

// token returns the token of the node's delegation of "f"; zero: it has none.
func (n *node) token() locking.Token {
	d, s := n.daemon.Load().desk, locking.Scope{Kind: locking.OnePath, Path: "f"}
	token, ok := d.Use(s)
	if ok {
		d.EndUse(s)
	}
	return token
}

// TestDelegationRestsWithSite has two nodes of a site edit by turns. Neither waits for the line to the other site.
func TestDelegationRestsWithSite(t *testing.T) {
	withTwoSites(t, func(t *testing.T, c *cluster) {
		before := c.nodes[0].token()
		for turn := range 20 {
			text := fmt.Sprintln("turn", turn)
			c.nodes[turn%2].edit(text)
			time.Sleep(eventDelay + farDelay)
			if got := c.nodes[1-turn%2].read("f"); got != text {
				t.Fatalf("the other node of the site has %q, want %q", got, text)
			}
		}
		if now := c.nodes[0].token(); now != before || now == (locking.Token{}) {
			t.Errorf("the delegation was %v, and is %v", before, now)
		}
		c.mustAgree()
	})
}

func TestLoneBorrowerGetsTheDelegation(t *testing.T) {
	withTwoSites(t, func(t *testing.T, c *cluster) {
		for turn := range 8 {
			c.nodes[1].edit(fmt.Sprintln("turn", turn))
			time.Sleep(time.Second)
		}
		if c.nodes[1].token() == (locking.Token{}) {
			t.Error("a node that works alone still asks for each edit")
		}
	})
}

// TestEditsAtOnceInTwoSites has lender, borrower and a far node change one text in the same instant.
func TestEditsAtOnceInTwoSites(t *testing.T) {
	withTwoSites(t, func(t *testing.T, c *cluster) {
		for i, text := range []string{"A\n2\n3\n4\n5\n", "1\n2\nB\n4\n5\n", "1\n2\n3\n4\nC\n"} {
			c.nodes[i].edit(text)
		}
		c.mustAgree()
		if got := list(c.nodes[0].dir); len(got) != 2 || got["f"].content != "A\n2\nB\n4\nC\n" {
			t.Errorf("got %v, want one file with all three edits", got)
		}
	})
}
