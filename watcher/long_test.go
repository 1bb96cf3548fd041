//go:build unix

package watcher

import (
	"os"
	"strings"
	"testing"
	"time"
)

// TestLongPaths has directories whose paths are longer than the kernel takes in one call: they are compared at
// intervals.
func TestLongPaths(t *testing.T) {
	long := strings.TrimSuffix(strings.Repeat(strings.Repeat("e", 200)+"/", 30), "/")
	var root *os.Root
	r := newRig(t, func(dir string) {
		var err error
		if root, err = os.OpenRoot(dir); err != nil {
			t.Fatal(err)
		}
		if err := root.MkdirAll(long, 0o755); err != nil {
			t.Fatal(err)
		}
	}, func(w *Watcher) { w.t.poll = 20 * time.Millisecond }).start()
	defer root.Close()
	s := r.Status()
	if len(s.Uncovered) != 1 || !strings.HasPrefix(long, s.Uncovered[0]) || s.Cause == "" {
		t.Fatalf("%d directories are watched, %d of %d elements are compared at intervals, cause %q", s.Watched, len(s.Uncovered), 30, s.Cause)
	}
	r.reset()
	r.wait("what lies beyond is polled", func() bool { return r.rescan[s.Uncovered[0]] })
	if err := root.MkdirAll("new/"+long, 0o755); err != nil {
		t.Fatal(err)
	}
	r.until("a new one is polled, too", func() bool { return len(r.Status().Uncovered) == 2 })
}
