package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/folder/historydir"
	"resonate/internal/test/level"
)

var patchSeeds = flag.Int("sim-patch-seeds", 1, "how many seeds TestDisruptionsInAPatch runs for each disruption and point")

// patchPoints are where a patch that goes well can be held.
var patchPoints = []string{
	"patch.try", "patch.note", "patch.difference", "patch.lease", "patch.take", "patch.begin", "patch.write",
	"patch.write +4", "patch.sync", "patch.whole", "apply.swap", "history.move", "patch.end", "patch.fetched",
}

// undoPoints are where a patch can be held that is being undone.
var undoPoints = []string{"patch.undo", "patch.restore", "patch.restore +3", "patch.back", "patch.undone"}

// patchedText returns three versions of a large file. The last differs at both ends.
var patchedText = sync.OnceValue(func() [3]string {
	body := countUpTo(8 * historydir.MinDeltaSize)
	return [3]string{"1" + body, "2" + body, "3" + body + "end"}
})

// TestDisruptionsInAPatch takes the power away at each point of a patch, and of one that is undone. With
// -sim-patch-seeds it also kills the daemon there, fills its disk, and has it fail.
func TestDisruptionsInAPatch(t *testing.T) {
	level.E2E(t)
	patchedText()
	disruptions := []string{"power", "kill", "full", "fail"}
	if *patchSeeds == 1 {
		disruptions = disruptions[:1]
	}
	for _, disruption := range disruptions {
		var found patchTally
		for i, point := range slices.Concat(patchPoints, undoPoints) {
			for seed := range *patchSeeds {
				scenario(t, fmt.Sprintf("seed %d\nnode A\nnode B", 1000*i+seed), func(c *cluster) { c.disruptPatch(point, disruption, &found) })
				if t.Failed() {
					t.Fatalf("%s at %s, with the seed %d", disruption, point, 1000*i+seed)
				}
			}
		}
		t.Logf("%s: of %d runs, %d left the spare a mixture", disruption, found.runs, found.mixed)
	}
}

// A patchTally counts the runs, and those after which the file that was patched in place was neither old nor new.
type patchTally struct{ runs, mixed int }

// disruptPatch disrupts the patch of B at a point. The swap before it may not be on the disk yet.
func (c *cluster) disruptPatch(point, disruption string, found *patchTally) {
	a, b, versions := c.node("A"), c.node("B"), patchedText()
	first, second, third := versions[0], versions[1], versions[2]
	c.must(write(a.dir+"/a", os.O_CREATE, first))
	c.must(c.awaitRest())
	c.must(write(a.dir+"/a", 0, second[:1]))
	c.play("sleep 50ms")
	undone := slices.Contains(undoPoints, point)
	if undone {
		c.must(write(c.ledger.mirror+"/a", os.O_CREATE, ""))
		c.play("B at patch.whole: chmod a 600")
	}
	synced := oneIn(2)
	if synced {
		b.disk.Sync()
	}
	c.play("B at " + point + ": " + disruption + " 1s")
	c.must(write(a.dir+"/a", 0, third))
	c.play("sleep 500ms")
	if len(b.traps) > 0 {
		c.fail("script", "B has not come to %s", point)
	}
	// A loss of power may damage the swap before, as any that is not synced. The patch syncs it before it writes.
	mayBeDamaged := !synced && disruption == "power" && slices.Contains(patchPoints[:slices.Index(patchPoints, "patch.write")], point)
	if got := b.read("a"); got != second && got != third && !mayBeDamaged {
		c.fail("torn", "B has %d bytes that nobody wrote", len(got))
	}
	found.runs++
	for name, f := range list(filepath.Join(b.dir, folder.PatchDir)) {
		if strings.HasSuffix(name, ".open") && f.content != first && f.content != third {
			found.mixed++
		}
	}
	c.awaitCalm()
	if err := c.awaitRest(); err != nil {
		c.fail("restless", "%v", err)
		return
	}
	folderOfA := list(a.dir)
	c.checkEqual(b, a, folderOfA)
	if got := a.read("a"); !undone && (got != third || len(folderOfA) != 2) {
		c.fail("wrong", "A has %d bytes, and %d entries; want the new version alone", len(got), len(folderOfA)-1)
	}
	c.wantRestored(b, first)
}

// wantRestored wants the history of a node to give each version that it lists of "a", and the oldest to be this.
func (c *cluster) wantRestored(n *node, oldest string) {
	d := n.daemon
	c.must(write(filepath.Join(n.dir, "a"), os.O_TRUNC, "")) // the history rests on nothing in the folder
	d.on(func() {
		kept, err := d.replica.History(d.ctx, "a")
		for i := 0; i < len(kept) && err == nil; i++ {
			_, err = d.replica.Restore(d.ctx, "a", kept[i].Time.Add(-time.Nanosecond))
		}
		if err != nil {
			c.fail("lost", "%v", err)
		}
	})
	if n.read("a") != oldest {
		c.fail("lost", "the oldest version of the history is not the first that was written")
	}
}
