package wipeguard

import (
	"os"
	"os/exec"
	"runtime"
	"slices"
	"testing"
	"time"

	"resonate/internal/folder"
	"resonate/internal/test/fixture"
	"resonate/pkg/sys/process"
)

func TestWhichDeletionsBelongToARemoval(t *testing.T) {
	both, last := []string{"a", "b"}, []string{"b"}
	for _, row := range []struct {
		name          string
		gap           time.Duration
		atWork, known bool
		found         time.Duration // not 0: a file with this mtime, from the run's beginning, goes at the end of the gap
		want          []string
	}{
		{"a short pause", time.Second, false, true, 0, both},
		{"a pause", pause, false, true, 0, last},
		{"a slow program", time.Hour, true, true, 0, both},
		{"a pause, programs unknown", pause, false, false, 0, both},
		{"a long pause, programs unknown", longPause, false, false, 0, last},
		{"held deletions", pause, false, true, -time.Hour, both},
		{"temporary files", pause, false, true, time.Second, last},
	} {
		f, began := fixture.New(t), time.Now()
		r, now := NewRun(f.Folder, f.Loop), began.Add(row.gap)
		r.Published("a", nil, began)
		if e := fixture.File("x", f.Folder.Marker.Node, 1); row.found != 0 {
			e.MTime = began.Add(row.found).UnixNano()
			r.Found(e, now)
		}
		r.checked(row.atWork, row.known, now)
		r.Published("b", nil, now)
		if got := r.OfRemoval(); got != nil {
			t.Errorf("%s: got %q while the marker exists", row.name, got)
		}
		if err := os.Remove(f.Path(folder.MarkerPath)); err != nil {
			t.Fatal(err)
		}
		r.checked(false, true, now.Add(time.Hour)) // the daemon has stalled
		if got := r.OfRemoval(); !slices.Equal(got, row.want) {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}

func TestConstantDeletionsAreCheckedRarely(t *testing.T) {
	f, began := fixture.New(t), time.Now()
	r, checks := NewRun(f.Folder, f.Loop), 0
	for now := began; now.Before(began.Add(2 * longPause)); now = now.Add(time.Second) {
		if r.Published("db-journal", nil, now); !now.Before(r.due) {
			r.checked(false, true, now)
			checks++
		}
	}
	if checks != 2 {
		t.Errorf("the programs were checked %d times in %v, want 2", checks, 2*longPause)
	}
}

func TestOnlyAnotherProcessInAChangingFolderIsAtWork(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux shows the open directories of processes")
	}
	root := t.TempDir()
	check := func(when string, want bool, err error) {
		t.Helper()
		if got, known := process.IsChanging(root); err != nil || got != want || !known {
			t.Fatalf("%s: got %v, known %v, error %v; want %v", when, got, known, err, want)
		}
	}
	dir, err := os.Open(root)
	check("open in this process", false, err)
	defer dir.Close()
	program := exec.CommandContext(t.Context(), "sleep", "600")
	program.Stdin = dir
	t.Cleanup(func() { _ = program.Wait() })
	check("open in another", true, program.Start())
	check("unchanged for long", false, os.Chtimes(root, time.Time{}, time.Now().Add(-time.Hour)))
}
