package rollback

import (
	"log/slog"
	"maps"
	"os"
	"testing"

	"resonate/internal/folder/statefile"
	"resonate/locking"
)

var discard = slog.New(slog.DiscardHandler)

func TestBatchesSurviveARestart(t *testing.T) {
	state := t.TempDir()
	l := LoadBatches(state, nil, discard)
	l.Add(locking.RequestID{1}, locking.Scope{Kind: locking.Tree, Path: "a \"dir\"\n"})
	l.Add(locking.RequestID{2}, locking.Scope{Kind: locking.OnePath, Path: "ended"})
	l.Drop(locking.RequestID{2})
	l = LoadBatches(state, map[locking.RequestID]locking.Scope{{3}: {Kind: locking.OnePath, Path: "more"}}, discard)
	for path, want := range map[string]bool{"a \"dir\"\n/f": true, "ended": false, "more": true, "more/f": false, "other": false} {
		if got := l.Covers(path); got != want {
			t.Errorf("Covers(%q) = %v, want %v", path, got, want)
		}
	}
}

// FuzzLoad checks that any file loads, and that saving the result loses nothing.
func FuzzLoad(f *testing.F) {
	f.Add("01000000000000000000000000000000 2 \"a b\\n\"\n")
	f.Add("01 2 \"short ID\"\n01000000000000000000000000000000 1 \"torn")
	state := f.TempDir()
	f.Fuzz(func(t *testing.T, text string) {
		if err := os.WriteFile(statefile.Batches.Path(state), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		l := LoadBatches(state, nil, discard)
		l.Covers("a/b")
		l.save()
		if got := LoadBatches(state, nil, discard).All(); !maps.Equal(got, l.All()) {
			t.Errorf("saved %v, loaded %v", l.All(), got)
		}
	})
}
