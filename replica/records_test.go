package replica

import (
	"testing"
	"time"
)

// TestWrittenDownInTime has a change come when what is in less of a hurry is to be written down already.
func TestWrittenDownInTime(t *testing.T) {
	t.Parallel()
	for _, row := range []struct {
		name string
		c    committing
		most time.Duration
	}{
		{"nothing is due", committing{}, commitDelay},
		{"the last took long", committing{took: time.Minute}, commitMost},
		{"a horizon is due later", committing{due: time.Now().Add(time.Hour)}, commitDelay},
	} {
		row.c.gathers()
		if late := time.Until(row.c.due); late > row.most {
			t.Errorf("%s: the change is written down in %v, want %v at most", row.name, late, row.most)
		}
	}
}

// TestMisfitIsFoundAtTheStart holds that a start marks a record which differs from its entry, and no other.
func TestMisfitIsFoundAtTheStart(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", tree{"d/fits": "x", "d/differs": "y"})
	until(t, "the files are agreed", func() (done bool) {
		n.inLoop(func(r *Replica) { done = r.tree.Root().Files == 2 && r.paths.count(recordedAnew) == 0 })
		return done
	})
	n.inLoop(func(r *Replica) {
		r.recordAt("d/differs").mode ^= 0o100
		r.paths.mark("d/differs", dirty)
	})
	n.stopNode()
	var got []string
	n.tune = func(r *Replica) { got = r.paths.sorted(misfit) }
	n.start()
	if len(got) != 1 || got[0] != "d/differs" {
		t.Errorf("misfits at the start = %q, want d/differs", got)
	}
}
