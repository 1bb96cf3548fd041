package replica

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"resonate/internal/reconcile"
	"resonate/internal/test/level"
	"resonate/merkle"
)

// TestNobodyWaitsForABaseThatIsNoText has two changes meet of a file that was no text before: no node has kept what
// both were made of, so none is waited for.
func TestNobodyWaitsForABaseThatIsNoText(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name, base string
		merges     bool
	}{
		{"no text", "base\x00", false},
		{"a text", "base", true},
	} {
		t.Run(row.name, func(t *testing.T) {
			t.Parallel()
			a, b := startNode(t, "a", tree{"f": row.base}), startNode(t, "b", nil)
			w := connect(a, b)
			holds(t, a.tree(), a, b)
			until(t, "what is in the folder was looked through", func() (done bool) {
				a.inLoop(func(r *Replica) {
					done = r.bases.Done()
				})
				return done
			})
			w.cut()
			a.write("f", "a's")
			b.write("f", "b's")
			settled(t, a)
			settled(t, b)
			theirs := b.entry("f")
			a.inLoop(func(r *Replica) {
				got := r.planner.conflictFacts(&incoming{path: "f", theirs: theirs}, r.tree.Get("f"))
				if kept := r.bases.Store.Has(blockOf(row.base)); got.Base == nil || kept != row.merges || got.Binary == row.merges {
					t.Errorf("got %+v; want a base that is kept: %v, and else one that is known to be no text", got, row.merges)
				}
			})
		})
	}
}

// TestMergeBaseSurvivesManySavesApart has two nodes change one text by turns, and then, apart, each of them more often
// than earlier versions are remembered, while a third one is away: what both know last is still known. Of an older one
// a merge would bring back what either has taken out of that.
func TestMergeBaseSurvivesManySavesApart(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	a, b, c := startNode(t, "a", tree{"f": "base"}), startNode(t, "b", nil), startNode(t, "c", nil)
	away, w := connect(a, c), connect(a, b)
	holds(t, a.tree(), a, b, c)
	away.cut()
	for _, turn := range []struct {
		n       *node
		content string
	}{{a, "first"}, {b, "second"}} {
		turn.n.write("f", turn.content)
		holds(t, tree{"f": turn.content}, a, b)
	}
	last := a.entry("f")
	w.cut()
	for i := range 6 {
		for _, n := range []*node{a, b} {
			content := fmt.Sprintf("%s%d", n.name, i)
			n.write("f", content)
			until(t, "it is published", func() bool { return n.entry("f").Content == blockOf(content) })
		}
	}
	for _, n := range [][2]*node{{a, b}, {b, a}} {
		theirs := n[1].entry("f")
		n[0].inLoop(func(r *Replica) {
			if base := r.bases.Common("f", theirs); base == nil || base.Hash() != last.Hash() {
				t.Errorf("%s takes %v for what both were made of, want %v", n[0].name, base, last)
			}
		})
	}
}

// TestContentThatIsGoneIsNotWaitedFor has a change of a mode wait, under its lock, for a newer content that nobody has
// any more: who made it has changed it again, and waits for that lock.
func TestContentThatIsGoneIsNotWaitedFor(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "f"})
	settled(t, a)
	a.inLoop(func(r *Replica) {
		now := time.Now()
		base, theirs := r.tree.Get("f"), &merkle.Entry{Kind: merkle.File, Size: 1}
		mode := base.Attributes
		mode.Mode ^= 0o100
		for tries, want := range map[int]reconcile.Action{0: reconcile.DoWait, 1: reconcile.DoPublish} {
			c := &change{path: "f", attrs: &mode}
			b := &rebase{c: c, base: base, in: &incoming{path: "f", theirs: theirs, tries: tries, obstacle: obstacle{until: now.Add(time.Minute)}}, since: now.Add(-time.Hour)}
			r.paths.setChange("f", c)
			f := r.backlog.localFacts("f", r.at("f"), now)
			f.Node.Locks, f.Change.Lock = reconcile.LocksGranted, reconcile.LockHad
			r.planner.examine(&f, now)
			if s := r.publisher.advanceRebase(b, &f, now); s.Do != want || s.Outcome != reconcile.AsFound {
				t.Errorf("asked for in vain %d times: got %q, outcome %d", tries, s, s.Outcome)
			}
		}
		r.paths.setChange("f", nil)
	})
}

// TestContentUnderALockDoesNotWaitForAnotherPath has a change wait, under its lock, for a content that is on its way to
// another path, which waits for a lock itself, perhaps: of one that waits for this.
func TestContentUnderALockDoesNotWaitForAnotherPath(t *testing.T) {
	t.Parallel()
	content := noise(21, 3*merkle.MaxBlock)
	a, b := startNode(t, "a", nil), startNode(t, "b", tree{"f": content})
	connect(a, b)
	holds(t, tree{"f": content}, a, b)
	a.inLoop(func(r *Replica) {
		in, other := r.backlog.syncedVersion("f"), r.backlog.syncedVersion("f")
		other.path = "other"
		for _, v := range []*incoming{in, other} {
			r.backlog.fetcher.Add(&v.want, v.path, v.theirs)
			defer r.backlog.fetcher.Remove(&v.want)
		}
		if err := r.applier.fetch(other); err != nil {
			t.Error(err)
		}
		for _, rebased := range []bool{false, true} {
			if rebased {
				r.paths.setRebase("f", &rebase{c: &change{path: "f"}, in: in})
			}
			if err := r.applier.fetch(in); errors.As(err, new(obstacle)) == rebased {
				t.Errorf("under a lock: %v: got error %v", rebased, err)
			}
		}
		r.paths.setRebase("f", nil)
	})
}
