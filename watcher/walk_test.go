//go:build unix

package watcher

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fsnotify/fsnotify"
)

// These tests do by hand what Run does, to look at moments that pass too quickly otherwise.

// walkedRig has watches on the folder's contents, and is not running.
func walkedRig(t *testing.T, before string) *rig {
	t.Helper()
	r := newRig(t, func(root string) { do(t, root, before) }, nil)
	t.Cleanup(r.stop)
	r.push(".", false)
	walk(r)
	return r
}

func walk(r *rig) {
	for len(r.todo) > 0 {
		r.step()
	}
}

func pendingPaths(r *rig) []string { return r.pending.take().Paths }

// A moved directory that is found at its new place before the events of its move are read is watched by its new name.
func TestMoveSeenBeforeItsEvents(t *testing.T) {
	r := walkedRig(t, "mkdir a/s")
	do(t, r.root, "mv a b")
	r.push("b", true)
	walk(r)
	if got, want := pendingPaths(r), []string{"a", "b", "b/s"}; !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
	list := r.feed.library.WatchList()
	for name, want := range map[string]bool{"a": false, "a/s": false, "b": true, "b/s": true} {
		if got := slices.Contains(list, r.abs(name)); got != want {
			t.Errorf("%s watched: %v, want %v", name, got, want)
		}
	}
}

// The reader must not get the old name of a move alone, only because the walk is slow and a flush waits.
func TestFlushKeepsTheNamesOfAMoveTogether(t *testing.T) {
	for op, want := range map[fsnotify.Op]bool{fsnotify.Rename: true, fsnotify.Remove: false} {
		r := walkedRig(t, "write f")
		do(t, r.root, "mkdir new\nmv f new/f")
		r.flushes["waiting"] = &flush{seen: true}
		r.changed("new", fsnotify.Create, false, new(eventStat))
		r.changed("f", op, true, new(eventStat))
		synctest.Test(t, func(t *testing.T) {
			r.walking = time.Now().Add(-2 * walkFlushed)
			if got := r.walkingNewDirs(); got != want {
				t.Errorf("after %v the batch waits for the walk: %v, want %v", op, got, want)
			}
		})
	}
}

// The walk of a large directory must not delay the new names of those that were moved with it.
func TestMovedDirectoriesAreReportedBeforeTheirContents(t *testing.T) {
	r := walkedRig(t, "mkdir a/s\nmkdir b/s\nmkdir c/s")
	do(t, r.root, "mkdir new\nmv a new/a\nmv b new/b\nmv c d")
	r.changed("new", fsnotify.Create, false, new(eventStat))
	for _, name := range []string{"a", "b", "c"} {
		r.changed(name, fsnotify.Rename, true, new(eventStat))
	}
	r.changed("d", fsnotify.Create, false, new(eventStat))
	for _, want := range [][]string{{"a", "b", "c", "d", "new", "new/a", "new/b"}, {"d/s", "new/a/s", "new/b/s"}} {
		for range 4 {
			r.step()
		}
		if got := pendingPaths(r); !slices.Equal(got, want) {
			t.Errorf("reported %q, want %q", got, want)
		}
	}
}

// New attributes of a directory are all that is new, unless it was not watched until now.
func TestAttributesOfADirectory(t *testing.T) {
	r := walkedRig(t, "mkdir watched")
	do(t, r.root, "mkdir new")
	for dir, want := range map[string]Change{"watched": Attributes, "new": Content} {
		r.changed(dir, fsnotify.Chmod, false, new(eventStat))
		walk(r)
		if b := r.pending.take(); !slices.Equal(b.Paths, []string{dir}) || b.Change(dir) != want {
			t.Errorf("%s: reported %q as %v, want it as %v", dir, b.Paths, b.Change(dir), want)
		}
	}
}

func TestListOfAnotherDirectory(t *testing.T) {
	r := walkedRig(t, "mkdir d/s\nwrite d/f")
	if err := r.list(job{path: "d", report: true}, identity{1, 2}); err != nil {
		t.Fatal(err)
	}
	if r.dirs.has("d") || r.dirs.has("d/s") || !r.pending.empty() {
		t.Errorf("directory that is not the one watched: still watched %v, reported %q", r.dirs.has("d"), pendingPaths(r))
	}
}

func TestEventUnderOldName(t *testing.T) {
	r := walkedRig(t, "mkdir d")
	for _, name := range []string{"gone/f", "d/f"} {
		if err := r.handle(fsnotify.Event{Name: r.abs(name), Op: fsnotify.Write}, new(eventStat)); err != nil {
			t.Fatal(err)
		}
	}
	if got, want := pendingPaths(r), []string{"d/f"}; !slices.Equal(got, want) {
		t.Errorf("reported %q, want %q", got, want)
	}
}

// Files that vanish with the root are not reported as removed.
func TestRootGoneBeforeBatch(t *testing.T) {
	r := walkedRig(t, "write f")
	if err := os.Rename(r.root, filepath.Join(r.base, "moved")); err != nil {
		t.Fatal(err)
	}
	r.report("f")
	if err := r.offer(); !errors.Is(err, errRootGone) || r.out != nil {
		t.Errorf("offer: %v, batch %v, want ErrRootGone and none", err, r.out)
	}
}

func TestPollFindsSentinelAgain(t *testing.T) {
	r := walkedRig(t, "")
	do(t, r.root, "rm .resonate/watch")
	r.sentinelLost()
	if r.sentinel == nil {
		t.Fatal("missing sentinel directory is watched")
	}
	do(t, r.root, "mkdir .resonate/watch")
	if err := r.poll(); err != nil || r.sentinel != nil {
		t.Errorf("after poll: not watched: %v, %v", r.sentinel, err)
	}
}

// The contents of a new directory come in one batch, even if listing it is slow.
func TestBatchWaitsForTheWalk(t *testing.T) {
	r := walkedRig(t, "")
	do(t, r.root, "mkdir d/s/t\nwrite d/f")
	r.push("d", true)
	for r.step(); len(r.todo) > 0; r.step() {
		r.walking = r.walking.Add(-2 * walkFlushed)
		if err := r.offer(); err != nil || r.out != nil {
			t.Fatalf("while %d directories are still to be listed: offer %v, batch %v, want none", len(r.todo), err, r.out)
		}
	}
	if err := r.offer(); err != nil || r.out == nil {
		t.Fatalf("offer: %v, batch %v, want one", err, r.out)
	}
	if want := []string{"d", "d/f", "d/s", "d/s/t"}; !slices.Equal(r.out.Paths, want) {
		t.Errorf("reported %q, want %q", r.out.Paths, want)
	}
}

// A flush, as for detecting further deletions, returns the known changes before a long walk ends.
func TestFlushCutsABatchShort(t *testing.T) {
	r := walkedRig(t, "")
	do(t, r.root, "mkdir d/s")
	r.push("d", true)
	r.step()
	r.flushes["f"] = &flush{seen: true, doneCh: make(chan struct{})}
	if err := r.offer(); err != nil || r.out != nil {
		t.Fatalf("at once: offer %v, batch %v, want none", err, r.out)
	}
	r.walking = r.walking.Add(-2 * walkFlushed)
	if err := r.offer(); err != nil || r.out == nil {
		t.Errorf("after %v: offer %v, batch %v, want one", 2*walkFlushed, err, r.out)
	}
}

// The walk of new directories keeps one small batch ahead of the reader, unless it may be finding moved files.
func TestWalkWaitsForTheReader(t *testing.T) {
	for moved, ahead := range map[string]bool{"": true, "file": true, "dir": false} {
		r := walkedRig(t, "mkdir dir\nwrite file")
		if moved != "" {
			r.changed(moved, fsnotify.Rename, true, new(eventStat))
		}
		r.push("new", true)
		for i := range walkMaxPaths {
			r.report(strconv.Itoa(i))
		}
		if r.walkIsAhead() {
			t.Errorf("moved %q: the walk waits although no batch is on offer", moved)
		}
		if r.out = new(Batch); r.walkIsAhead() != ahead {
			t.Errorf("moved %q: the walk waits = %v, want %v", moved, !ahead, ahead)
		}
	}
}

// Two events of a path share a stat only if both had happened before it.
func TestQueuedEventsShareAStat(t *testing.T) {
	r := walkedRig(t, "write f\nwrite g")
	stats := make(map[string]int)
	r.o.Exact = func(rel string) bool { stats[rel]++; return true }
	events, real := make(chan fsnotify.Event, 4), r.feed.events
	r.feed.events = events
	defer func() { r.feed.events = real }()
	events <- fsnotify.Event{Name: r.abs("f"), Op: fsnotify.Rename}
	events <- fsnotify.Event{Name: r.abs("f"), Op: fsnotify.Create}
	events <- fsnotify.Event{Name: r.abs("g"), Op: fsnotify.Create}
	if err := r.drain(fsnotify.Event{Name: r.abs("f"), Op: fsnotify.Create}, true); err != nil || stats["f"] != 2 || stats["g"] != 1 {
		t.Errorf("got %v and the stats %v, want 2 for the three events of f, and 1 for g", err, stats)
	}
}
