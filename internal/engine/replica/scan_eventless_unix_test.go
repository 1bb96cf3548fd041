//go:build unix

package replica

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestWaitFindsChangesWithoutEvents(t *testing.T) {
	t.Parallel()
	base := tree{"d/linked": "0", "d/mapped": "0"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	outside := filepath.Join(t.TempDir(), "outside")
	if err := os.Link(filepath.Join(a.dir, "d/linked"), outside); err != nil {
		t.Fatal(err)
	}
	f, err := os.OpenFile(filepath.Join(a.dir, "d/mapped"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mapped := mapFirstByte(t, f)
	for i, row := range []struct{ write, wait string }{{"linked", "d/linked"}, {"linked", "d"}, {"linked", ""}, {"mapped", "d/mapped"}} {
		want := fmt.Sprint(i + 1)
		if row.write == "mapped" {
			mapped[0] = want[0]
		} else if err := os.WriteFile(outside, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := a.wait(row.wait, maxWait); err != nil {
			t.Fatalf("wait %q: %v", row.wait, err)
		}
		if got := b.tree()["d/"+row.write]; got != want {
			t.Errorf("after wait %q: %s is %q at the peer, want %q", row.wait, row.write, got, want)
		}
	}
}
