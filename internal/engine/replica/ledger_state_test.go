package replica

import "testing"

func TestStartMarksOnlyRecordsThatDifferFromTheirEntries(t *testing.T) {
	t.Parallel()
	n := startNode(t, "a", tree{"d/fits": "x", "d/differs": "y"})
	until(t, "the files are agreed", func() (done bool) {
		n.inLoop(func(r *Replica) { done = r.tree.Root().Files == 2 && r.paths.count(justRecorded) == 0 })
		return done
	})
	n.inLoop(func(r *Replica) {
		r.catalog.Record("d/differs").Mode &^= 0o222 // Windows has no other permission
		r.catalog.MarkDirty("d/differs")
	})
	n.stopNode()
	var got []string
	n.tune = func(r *Replica) { got = r.paths.sorted(metadataDiffers) }
	n.start()
	if len(got) != 1 || got[0] != "d/differs" {
		t.Errorf("misfits at the start = %q, want d/differs", got)
	}
}
