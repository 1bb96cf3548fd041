package watcher

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/windows"
)

// withOldFile returns a running rig whose folder had the file old/deep/f before it was watched.
func withOldFile(t *testing.T) *rig {
	return newRig(t, func(root string) { writeFile(t, filepath.Join(root, "old/deep/f"), "one") }, nil).start()
}

func (r *rig) mustReport(paths ...string) {
	r.t.Helper()
	got := r.reported()
	for _, p := range paths {
		if !slices.Contains(got, p) {
			r.t.Errorf("reported %q, which lacks %q", got, p)
		}
	}
	r.reset()
}

func TestEditOfEqualSize(t *testing.T) {
	r := withOldFile(t)
	f, err := os.OpenFile(filepath.Join(r.root, "old/deep/f"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, err = f.WriteString("two")
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	r.mustReport("old/deep/f")
}

func TestChangesOfNamesAndAttributes(t *testing.T) {
	r := withOldFile(t)
	r.write("new/deep/f", "one")
	r.mustReport("new", "new/deep", "new/deep/f")
	if err := os.Rename(filepath.Join(r.root, "old"), filepath.Join(r.root, "new/moved")); err != nil {
		t.Fatalf("a watched directory cannot be renamed: %v", err)
	}
	r.mustReport("old", "new/moved", "new/moved/deep/f")
	if err := os.Chmod(filepath.Join(r.root, "new/moved/deep/f"), 0o444); err != nil {
		t.Fatal(err)
	}
	r.mustReport("new/moved/deep/f")
	if err := os.RemoveAll(filepath.Join(r.root, "new/deep")); err != nil {
		t.Fatal(err)
	}
	r.mustReport("new/deep")
}

// Each flush must come after the events of other directories, although they have handles of their own under Wine.
func TestFlushFollowsABurst(t *testing.T) {
	r := withOldFile(t)
	var names []string
	for _, c := range "abcdefghijklmnopqrstuvwxyz" {
		names = append(names, "old/deep/"+string(c))
		r.write(names[len(names)-1], "one")
	}
	r.mustReport(names...)
}

func TestShortNameRescansItsDirectory(t *testing.T) {
	r := withOldFile(t)
	r.write("old/REPORT~1.DOC", "one")
	r.wait("a rescan of old", func() bool { return r.rescan["old"] })
}

func TestOverflowRescans(t *testing.T) {
	r := withOldFile(t)
	r.library.Load().Errors <- fsnotify.ErrEventOverflow
	r.wait("a rescan", func() bool { return r.rescan["."] })
	r.write("old/deep/g", "one")
	r.mustReport("old/deep/g")
}

func TestFailedWatchMeansPolling(t *testing.T) {
	r := newRig(t, nil, func(w *Watcher) {
		w.t.poll = 10 * time.Millisecond
		w.add = func(string) error { return errNoEvents{windows.ERROR_INVALID_FUNCTION} }
		w.sentinelLost()
	}).start()
	r.wait("a rescan", func() bool { return r.rescan["."] })
	r.flush()
	if s := r.Status(); !slices.Equal(s.Uncovered, []string{"."}) || s.Cause == "" {
		t.Errorf("status %+v, want the root polled, and the cause", s)
	}
}

func TestRootOfADrive(t *testing.T) {
	root := filepath.VolumeName(t.TempDir()) + `\`
	w, err := New(Options{Root: root})
	if err != nil {
		t.Fatal(err)
	}
	defer w.stop()
	if _, err := w.lstat("windows"); err != nil || w.feed.openErr != nil {
		t.Errorf("in %s: stat: %v; watch: %v", root, err, w.feed.openErr)
	}
}
