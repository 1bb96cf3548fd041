package sim

import (
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/locking"
)

// put creates the file "f" as a script of the HTTP API does. For the judge, the node's user has written it.
func (n *node) put(word string) (err error) {
	d := n.daemon
	n.c.ledger.distrust(n)
	deed := n.c.ledger.newDeed(n, []string{"f"})
	n.c.ledger.deeds = append(n.c.ledger.deeds, deed)
	d.on(func() {
		scopes := []locking.Scope{{Kind: locking.OnePath, Path: "f"}}
		lock, lockErr := d.lockService.Lock(d.ctx, &locking.Acquire{Scopes: scopes, Wait: time.Minute})
		file, fileErr := d.replica.Receive(d.ctx, strings.NewReader(text{words: [3]string{word, word, word}}.String()))
		n.c.must(lockErr)
		n.c.must(fileErr)
		defer d.lockService.Unlock(lock.ID, scopes)
		defer file.Discard()
		_, _, err = d.replica.PutReceived(n.c.ctx, file, control.FilePut{Path: "f"}, lock.Grant.Token)
	})
	return err
}

// TestUnansweredPut kills a node while the announcement of a put is on its way. The put stands, unless another has
// taken the path meanwhile: then it is in the history, and nowhere else.
func TestUnansweredPut(t *testing.T) {
	for _, want := range []string{"first", "second"} {
		scenario(t, "cluster locks\nnode A site=x\nnode B site=y\nnode C site=z\nsleep 30s\nagree", func(c *cluster) {
			a, b := c.nodes[0], c.nodes[1]
			go func() {
				for a.read("f") == "" && sleep(c.ctx.Done(), time.Millisecond) {
				}
				c.play("sleep 1ms", "A: cut 1m", "A: kill 1s")
			}()
			if a.put("first") == nil {
				t.Error("the node has answered before it was killed")
			}
			if want == "second" {
				c.must(b.put(want))
			}
			c.play("expect f=" + want)
			if !c.ledger.keptLines()["0 first"] {
				t.Error("the first put is in no folder and in no history")
			}
		})
	}
}
