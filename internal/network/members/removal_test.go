package members

import "testing"

func (c *cluster) remove(by, whom byte) {
	c.t.Helper()
	c.forget(by, whom)
	c.done(c.sets[by].StateRemoval(idOf(whom), c.tick()))
}

func (c *cluster) wantRemovals(at, of byte, want int) {
	c.t.Helper()
	if got := c.sets[at].Removals(idOf(of)); len(got) != want {
		c.t.Errorf("%c has these removals of %c: %v; want %d", at, of, got, want)
	}
}

func TestRemovalCountsOnlyFromAMember(t *testing.T) {
	c := newCluster(t, "ABLPG")
	for _, other := range []byte("BLP") {
		c.join('A', other)
	}
	c.host('A', 'G')
	c.meet('A', 'B')
	c.meet('A', 'L')
	if changed, _ := c.sets['A'].StateRemoval(idOf('L'), c.tick()); changed {
		t.Error("the removal of a member was stated")
	}
	c.forget('G', 'P')
	if changed, _ := c.sets['G'].StateRemoval(idOf('P'), c.tick()); changed {
		t.Error("a guest has stated a removal")
	}
	c.remove('A', 'L')
	c.remove('A', 'G')
	c.tell('B', 'A')
	c.wantRemovals('B', 'L', 1)
	c.wantRemovals('B', 'G', 1)
	c.wantRemovals('A', 'L', 0) // its own

	c.now = 0 // the thief sets the clock back
	c.remove('L', 'P')
	c.tell('B', 'L')
	c.wantRemovals('B', 'P', 0)
}

func TestRemovalFromOneFolderSaysSo(t *testing.T) {
	c := newCluster(t, "ABLPG")
	for _, other := range []byte("BLP") {
		c.join('A', other)
	}
	c.host('A', 'G')
	c.meet('A', 'B')
	c.forget('A', 'P') // as an earlier release does, also for a whole machine
	for _, whom := range []byte("LG") {
		c.forget('A', whom)
		c.done(c.sets['A'].StateOnlyHere(idOf(whom), c.tick()))
	}
	c.tell('B', 'A')
	if changed, _ := c.sets['B'].StateOnlyHere(idOf('P'), c.tick()); changed {
		t.Error("a member has explained another's removal")
	}
	for whom, want := range map[byte]bool{'L': true, 'G': true, 'P': false, 'A': false} {
		if got := c.sets['B'].RemovedOnlyHere(idOf(whom)); got != want {
			t.Errorf("%c was removed only here: got %v, want %v", whom, got, want)
		}
	}
}
