package replica

import (
	"errors"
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

// A rename on EncFS looks like a move with an edit, which then comes to nothing.
func TestRenameThatCutsTheMTimeIsAnnounced(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "1"}), startNode(t, "b", nil)
	whole := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	if err := os.Chtimes(a.path("f"), whole, whole.Add(time.Second/2)); err != nil {
		t.Fatal(err)
	}
	connect(a, b)
	sameFolders(t, a, b)
	a.inLoop(func(*Replica) { // so that the node sees both at once
		if err := errors.Join(os.Rename(a.path("f"), a.path("g")), os.Chtimes(a.path("g"), whole, whole)); err != nil {
			t.Error(err)
		}
	})
	if err := a.replica().Wait(t.Context(), "g"); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(b.path("g")); err != nil {
		t.Errorf("the peer after the wait: %v", err)
	}
}
