package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"resonate/locking"
)

// twoSites are the nodes A and B of one site, and C of another. A has the delegation of the file "f".
const twoSites = `
	cluster locks
	node A site=x
	node B site=x
	node C site=y
	sleep 1m          # their lock tables become one
	A: create f old
	agree`

// token returns the token of the node's delegation of "f"; zero: it has none.
func (n *node) token() locking.Token {
	d, s := n.daemon.lockService, locking.Scope{Kind: locking.OnePath, Path: "f"}
	token, ok := d.Use(s)
	if ok {
		d.EndUse(s)
	}
	return token
}

// TestDelegationRestsWithSite has two nodes of a site edit by turns. Neither waits for the line to the other site.
func TestDelegationRestsWithSite(t *testing.T) {
	scenario(t, twoSites, func(c *cluster) {
		before := c.nodes[0].token()
		for turn := range 20 {
			word := fmt.Sprint("turn", turn)
			c.play(c.nodes[turn%2].name + ": overwrite f " + word)
			time.Sleep(2*siteDelay - time.Millisecond)
			if got := c.nodes[1-turn%2].read("f"); !strings.Contains(got, word+"\n") {
				t.Errorf("the other node of the site has %q, want %s", got, word)
			}
		}
		if now := c.nodes[0].token(); now != before || now == (locking.Token{}) {
			t.Errorf("the delegation was %v, and is %v", before, now)
		}
		c.play("expect f=turn19")
	})
}

func TestLoneBorrowerGetsTheDelegation(t *testing.T) {
	scenario(t, twoSites, func(c *cluster) {
		for turn := range 8 {
			c.play(fmt.Sprint("B: overwrite f turn", turn), "sleep 1s")
		}
		if c.nodes[1].token() == (locking.Token{}) {
			t.Error("a node that works alone still asks for each edit")
		}
	})
}
