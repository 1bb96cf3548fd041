package replica

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// The swap is stopped after each of its renames. The node then starts without a peer.
func TestKillDuringASwapWithoutExchangeLeavesAWholeFile(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	for steps, want := range map[int]string{1: "old", 2: "new", 3: "new", 4: "new"} {
		a, b := startNode(t, "a", tree{"f": "old"}), startNode(t, "b", nil)
		w := connect(a, b)
		holds(t, tree{"f": "old"}, a, b)
		reached, killed := make(chan struct{}), make(chan struct{})
		b.on("apply.swap", func() error {
			close(reached)
			<-killed
			return errKilled
		})
		a.write("f", "new")
		<-reached
		temps, _ := filepath.Glob(b.path(folder.TmpDir + "/*"))
		if len(temps) != 1 {
			t.Fatalf("temporary files: got %q, want one", temps)
		}
		temp, hold, f := temps[0], b.path(folder.TmpDir+"/.resonate-hold-X"), b.path("f")
		b.dead.Store(true)
		close(killed)
		b.kill()
		w.cut()
		b.on("apply.swap", nil)
		var err error
		for _, step := range []func() error{
			func() error { return os.Rename(f, hold) },
			func() error { return os.Link(temp, f) },
			func() error { return os.Remove(temp) },
			func() error { return os.Link(hold, temp) },
		}[:steps] {
			err = errors.Join(err, step())
		}
		if err != nil {
			t.Fatal(err)
		}
		b.start()
		holds(t, tree{"f": want}, b)
		w.restore()
		holds(t, tree{"f": "new"}, a, b)
		if got := b.history(); len(got) != 1 || len(got["f"]) != 1 || got["f"][0] != "old" {
			safety.Errorf(t, "after %d steps the history has %q, want the old file alone", steps, got)
		}
	}
}
