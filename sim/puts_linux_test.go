package sim

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/control"
	"resonate/locking"
)

// put creates the file "f" as a script does.
func (n *node) put(text string) error {
	d := n.daemon.Load()
	scopes := []locking.Scope{{Kind: locking.OnePath, Path: "f"}}
	lock, err := d.desk.Lock(d.ctx, &locking.Acquire{Scopes: scopes, Wait: time.Minute})
	n.c.must(err)
	defer d.desk.Unlock(lock.ID, scopes)
	file, err := d.replica.Receive(d.ctx, strings.NewReader(text))
	n.c.must(err)
	defer file.Discard()
	_, _, err = d.replica.PutReceived(n.c.ctx, file, control.FilePut{Path: "f"}, lock.Grant.Token)
	return err
}

// TestUnansweredPut kills a node while the announcement of a put is on its way. The put stands, unless another has
// taken the path meanwhile: then it is in the history, and nowhere else.
func TestUnansweredPut(t *testing.T) {
	for _, want := range []string{"first", "second"} {
		synctest.Test(t, func(t *testing.T) {
			c := startCluster(t, newDice(1), shape{sites: []string{"x", "y", "z"}, locks: true})
			time.Sleep(30 * time.Second)
			a, b := c.nodes[0], c.nodes[1]
			go func() {
				for a.read("f") == "" && sleep(c.ctx.Done(), time.Millisecond) {
				}
				time.Sleep(time.Millisecond)
				a.cutOff(time.Minute)
				a.daemon.Load().kill()
			}()
			if a.put("first") == nil {
				t.Fatal("the node has answered before it was killed")
			}
			if want == "second" {
				c.must(b.put(want))
			}
			c.mustAgree()
			c.mustKeep(map[string]bool{"first": true})
			if got := list(b.dir); len(got) != 2 || got["f"].content != want {
				t.Errorf("got %v, want the %s put alone", got, want)
			}
		})
	}
}
