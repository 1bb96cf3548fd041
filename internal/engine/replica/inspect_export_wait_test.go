package replica

import (
	"testing"

	"resonate/merkle"
)

func TestLockFilesAreNoWork(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	workAfter := func(path, content string) merkle.Stamp {
		t.Helper()
		a.write(path, content)
		settled(t, a, b)
		stamp, err := a.r.Load().AwaitQuiet(t.Context(), 0, 0)
		if err != nil {
			t.Fatal(err)
		}
		return stamp
	}
	saved := workAfter("notes.txt", "one")
	for _, content := range []string{"opened", "typed in"} {
		if got := workAfter(".notes.txt.swp", content); got != saved {
			t.Errorf("after a swap file the stamp is %v, want %v", got, saved)
		}
	}
	if got := workAfter("notes.txt", "one, two"); got <= saved {
		t.Errorf("after a save the stamp is %v, want one above %v", got, saved)
	}
}
