package replica

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestCheckFindsDamage damages a stopped node. A check must change nothing. After a repair, the daemon and its peer
// must fix the rest.
func TestCheckFindsDamage(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range damages {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startOld(t, "a", checkTree), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, checkTree, a, b)
			a.sound()
			w.cut()
			a.stopNode()
			a.sound()
			row.damage(a)
			was := a.tree()

			before := a.snapshot()
			for _, read := range []bool{false, true} {
				if want := row.want; read || !row.read {
					a.wantCheck(control.CheckOptions{Read: read}, want...)
				} else {
					a.wantCheck(control.CheckOptions{Read: read})
				}
			}
			if after := a.snapshot(); !maps.Equal(before, after) {
				t.Errorf("a check without repair has changed something")
			}

			sum := a.wantCheck(control.CheckOptions{Read: true, Repair: true}, row.want...)
			if sum.Repaired != sum.Differences {
				t.Errorf("%d of %d differences mended", sum.Repaired, sum.Differences)
			}
			a.start()
			w.restore()
			want := maps.Clone(checkTree)
			delete(want, row.gone)
			holds(t, want, a, b)
			until(t, "nothing is held", func() bool { return len(a.status().Held) == 0 })
			a.sound()
			b.sound()
			for p, c := range was {
				if p != "long" && !a.keeps(c) {
					safety.Errorf(t, "%s: what was there, %q, is lost", p, c)
				}
			}
		})
	}
}

// Some records have an earlier version, and some have hard links.
func TestCheckAloneLoadsEveryRecord(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"edited": "1", "linked": "2"}), startNode(t, "b", nil)
	w := connect(a, b)
	sameFolders(t, a, b)
	w.cut()
	before := a.entry("edited").Content
	a.write("edited", "one")
	if err := os.Link(a.path("linked"), a.path("too")); err != nil {
		t.Fatal(err)
	}
	until(t, "both are published", func() bool { return a.entry("edited").Content != before && !a.entry("linked").Link.IsZero() })
	settled(t, a)
	a.stopNode()
	a.sound()
}

// No check is run. The paths that the index has lost must not count as deleted.
func TestDaemonRepairsADamagedIndexAtItsStart(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	for _, row := range damages {
		if !row.heals {
			continue
		}
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startOld(t, "a", checkTree), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, checkTree, a, b)
			w.cut()
			a.stopNode()
			row.damage(a)
			a.start()
			w.restore()
			want := maps.Clone(checkTree)
			delete(want, row.gone)
			holds(t, want, a, b)
			a.sound()
		})
	}
}

func TestCheckRepairsDamageUnderARunningDaemon(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		damage func(n *node)
		want   []string
	}{
		{"changed bytes, same size and mtime", func(n *node) { n.corrupt("d/a") }, []string{"d/a: content"}},
		{"changed bytes of a long file", func(n *node) { n.corrupt("long") }, []string{"long: content"}},
		{"a record that was lost", func(n *node) { n.inLoop(func(r *Replica) { r.catalog.SetRecord("d/a", nil) }) }, []string{"d/a: record"}},
		{"a wrong block list", func(n *node) {
			var x *index.Index
			n.inLoop(func(r *Replica) { x = r.index })
			rec, list, err := x.Read("long")
			if err != nil {
				n.t.Fatal(err)
			}
			commitIndex(n.t, x, index.Change{Path: "long", Record: rec, Blocks: list[1:]})
		}, []string{"long: blocks"}},
		{"an index that says otherwise", func(n *node) {
			var x *index.Index
			n.inLoop(func(r *Replica) { x = r.index })
			commitIndex(n.t, x, index.Change{Path: "d/a"})
			rec, _, err := x.Read("d/b")
			if err != nil {
				n.t.Fatal(err)
			}
			commitIndex(n.t, x, index.Change{Path: "never/heard/of", Record: rec})
		}, []string{"d/a: index", "never/heard/of: index"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startOld(t, "a", checkTree), startNode(t, "b", nil)
			connect(a, b)
			holds(t, checkTree, a, b)
			stamp := a.entry("d/a").Version.Stamp
			row.damage(a)
			was := a.tree()
			a.wantCheck(control.CheckOptions{Read: true}, row.want...)
			a.wantCheck(control.CheckOptions{Read: true}, row.want...)
			sum := a.wantCheck(control.CheckOptions{Read: true, Repair: true}, row.want...)
			if sum.Repaired != sum.Differences {
				t.Errorf("%d of %d differences mended", sum.Repaired, sum.Differences)
			}
			holds(t, checkTree, a, b)
			until(t, "nothing is held", func() bool { return len(a.status().Held) == 0 })
			settled(t, a)
			a.sound()
			if got := a.entry("d/a").Version.Stamp; got != stamp {
				t.Errorf("d/a has stamp %d, want %d: something was published", got, stamp)
			}
			for p, c := range was {
				if !a.keeps(c) {
					safety.Errorf(t, "%s: what was there is lost", p)
				}
			}
		})
	}
}

// Neither can be used to repair the other.
func TestDamagedFileWithADamagedBlockListIsRepaired(t *testing.T) {
	a, b := startOld(t, "a", checkTree), startNode(t, "b", nil)
	connect(a, b)
	holds(t, checkTree, a, b)
	a.corrupt("long")
	var x *index.Index
	a.inLoop(func(r *Replica) { x = r.index })
	rec, list, err := x.Read("long")
	if err != nil {
		t.Fatal(err)
	}
	commitIndex(t, x, index.Change{Path: "long", Record: rec, Blocks: list[1:]})
	a.wantCheck(control.CheckOptions{Read: true, Repair: true}, "long: blocks", "long: content")
	holds(t, checkTree, a, b)
	a.sound()
}

// The hold survives a restart, and the user may approve the damaged content.
func TestDamagedFileIsHeldWithoutPeers(t *testing.T) {
	a := startOld(t, "a", tree{"f": "content"})
	settled(t, a)
	entry := a.entry("f").Hash()
	a.corrupt("f")
	sum := a.wantCheck(control.CheckOptions{Read: true, Repair: true}, "f: content")
	if sum.Repaired != 0 {
		t.Errorf("mended %d, want 0: there is no peer", sum.Repaired)
	}
	if !a.isSuspect("f") {
		t.Fatal("f is not held")
	}
	a.stopNode()
	a.start()
	until(t, "f is held again", func() bool { return a.isSuspect("f") })
	settled(t, a)
	if got := a.entry("f").Hash(); got != entry {
		safety.Errorf(t, "the damaged content was published")
	}
	if n, err := a.replica().Approve(t.Context(), []string{"f"}); n != 1 || err != nil {
		t.Fatalf("approve: %d, %v", n, err)
	}
	settled(t, a)
	a.sound()
	if a.entry("f").Hash() == entry {
		t.Error("what was approved is not published")
	}
}

// The check runs again and again while both nodes create, change, move and delete files and directories.
func TestCheckReportsNoPendingWorkAsDamage(t *testing.T) {
	level.E2E(t)
	a, b := newNode(t, "a", files(40, "start")), newNode(t, "b", nil)
	for _, n := range []*node{a, b} {
		n.o.Burst = reconcile.Burst{} // what is held would never be settled
		n.start()
	}
	connect(a, b)
	sameFolders(t, a, b)
	ctx, stop := context.WithCancel(t.Context())
	var writers sync.WaitGroup
	for _, n := range []*node{a, b} {
		writers.Go(func() { n.churn(ctx) })
	}
	for i := range 4 {
		for _, n := range []*node{a, b} {
			if found, _ := n.check(control.CheckOptions{Read: i%2 == 0}); len(found) > 0 {
				t.Errorf("check %d of %s: got %q, want nothing", i, n.name, found)
			}
		}
	}
	stop()
	writers.Wait()
	sameFolders(t, a, b)
	a.sound()
	b.sound()
}

// churn works on the folder until ctx ends. That a step fails is no matter: the peer's changes come in between.
func (n *node) churn(ctx context.Context) {
	tick := time.NewTicker(3 * time.Millisecond)
	defer tick.Stop()
	for i := 0; ctx.Err() == nil; i++ {
		own := fmt.Sprintf("%s-%d", n.name, i%5)
		_ = os.MkdirAll(n.path(own+"/sub"), 0o755)
		_ = os.WriteFile(n.path(own+"/sub/f"), []byte(fmt.Sprint(n.name, i)), 0o644)
		_ = os.WriteFile(n.path(own+"/g"), bytes.Repeat([]byte{byte(i)}, 1000+i), 0o644)
		_ = os.Chmod(n.path(own+"/g"), 0o600)
		_ = os.Rename(n.path(own+"/sub/f"), n.path(own+"/h"))
		switch {
		case i%13 == 0:
			_ = os.WriteFile(n.path("both"), []byte(fmt.Sprint(n.name, i)), 0o644)
		case i%3 == 0:
			_ = os.RemoveAll(n.path(own))
		case i%5 == 0:
			_ = os.RemoveAll(n.path(own + ".moved"))
			_ = os.Rename(n.path(own), n.path(own+".moved"))
		}
		<-tick.C
	}
}

// The daemon is killed after it has swapped files in, and before it has committed that.
func TestCheckFindsNoDamageAfterAKill(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name   string
		change func(a *node)
		want   tree
	}{
		{"edits", func(a *node) { a.write("d/f", "new"); a.write("g", "another") }, tree{"d/f": "new", "d/e/h": "x", "g": "another"}},
		{"a move", func(a *node) {
			if err := os.Rename(a.path("d"), a.path("moved")); err != nil {
				t.Fatal(err)
			}
		}, tree{"moved/f": "old", "moved/e/h": "x"}},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			base := tree{"d/f": "old", "d/e/h": "x"}
			a, b := startNode(t, "a", base), startNode(t, "b", nil)
			connect(a, b)
			holds(t, base, a, b)
			happened := b.killBeforeCommit()
			row.change(a)
			until(t, "b is killed", happened)
			b.end()
			b.cancel = nil
			b.dead.Store(false)
			b.on("commit.sync", nil)
			b.sound()
			b.start()
			holds(t, row.want, a, b)
			b.sound()
		})
	}
}

func TestCheckAloneRefusesAFolderInUseOrNeverSynced(t *testing.T) {
	a := startNode(t, "a", tree{"f": "x"})
	settled(t, a)
	none := func(control.CheckReport) error { return nil }
	if err := CheckAlone(t.Context(), a.o, control.CheckOptions{}, none); err == nil || !strings.Contains(err.Error(), "in use by another resonate") {
		t.Errorf("while the daemon runs: got %v", err)
	}
	o := a.o
	o.Dir = t.TempDir()
	if err := CheckAlone(t.Context(), o, control.CheckOptions{}, none); err == nil || !strings.Contains(err.Error(), "start the daemon on it first") {
		t.Errorf("a folder never synced: got %v", err)
	}
	a.stopNode()
	if err := os.WriteFile(a.indexFile(), []byte("no index at all"), 0o600); err != nil {
		t.Fatal(err)
	}
	a.wantCheck(control.CheckOptions{}, ": index")
	a.wantCheck(control.CheckOptions{Repair: true}, ": index")
	a.start()
	settled(t, a)
	a.sound()
}
