package replica

import (
	"os"
	"testing"
	"time"

	"resonate/merkle"
)

// EncFS cuts the mtime of a renamed file to whole seconds, and shows that only when the kernel's cache has expired.
func TestLostFractionOfASecondIsNoChange(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", tree{"f": "1"})
	setMTime := func(to time.Time) *merkle.Entry {
		if err := os.Chtimes(n.path("f"), to, to); err != nil {
			t.Fatal(err)
		}
		settled(t, n)
		return n.entry("f")
	}
	whole := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	synced := setMTime(whole.Add(time.Second / 2))
	if got := setMTime(whole); !merkle.SameEntry(got, synced) {
		t.Errorf("the cut mtime was published: %v", time.Unix(0, got.MTime))
	}
	if got, want := setMTime(whole.Add(time.Second)).MTime, whole.Add(time.Second).UnixNano(); got != want {
		t.Errorf("the next second is published as %d, want %d", got, want)
	}
}
