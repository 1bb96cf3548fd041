package replica

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"resonate/internal/control"
	"resonate/internal/engine/disk/reader"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/pkg/fs/safefs"
)

// TestSubtreeIsPublishedInOneStep counts the steps: one for each directory and link, and one for all files.
func TestSubtreeIsPublishedInOneStep(t *testing.T) {
	t.Parallel()
	tr := newDirectory(200)
	for _, scan := range []bool{true, false} {
		a, b := newNode(t, "a", nil), startNode(t, "b", nil)
		steps := a.counts("publish")
		if scan {
			a.moveIn(tr)
		}
		a.start()
		connect(a, b)
		if !scan {
			sameFolders(t, a, b)
			a.moveIn(tr)
		}
		holds(t, tr, a, b)
		if got := steps.Load(); got > 10 {
			t.Errorf("found by a scan: %v: 400 files were published in %d steps, want at most 10", scan, got)
		}
	}
}

// stallEventLane makes the lane of events wait for readers that never start.
func stallEventLane(r *Replica) {
	r.scanner.eventLane.reading = &subtree{Group: reader.New(r.folder, r.loop, nil, nil).ReadGroup(make([]reader.Job, 1))}
}

func TestCheckSkipsFilesOfASubtreeThatIsBeingRead(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", nil)
	settled(t, a)
	a.inLoop(stallEventLane)
	a.moveIn(tree{"d/f": "1"})
	a.wantCheck(control.CheckOptions{})
}

// A user changes files after the readers have read a subtree, and before the loop has collected it.
func TestChangesDuringASubtreesReadAreNotLost(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", nil), startNode(t, "b", nil)
	connect(a, b)
	sameFolders(t, a, b)
	a.inLoop(stallEventLane)
	a.moveIn(tree{"d/stays": "1", "d/edited": "2", "d/deleted": "3", "d/renamed": "4"})
	var taken *subtree
	until(t, "the directory is found", func() bool {
		a.inLoop(func(r *Replica) { taken = r.scanner.eventLane.begin(r.scanner.readers, r.scanner.reports) })
		return taken.files > 0
	})
	if err := a.replica().loop.Await(t.Context(), taken.Done); err != nil {
		t.Fatal(err)
	}
	a.inLoop(func(r *Replica) {
		if !r.backlog.busyAt(reconcile.Hashing, folder.Below("d/stays")) {
			t.Error("a file that is read with its directory counts as sent")
		}
	})

	a.write("d/edited", "two")
	a.remove("d/deleted")
	if err := os.Rename(a.path("d/renamed"), a.path("d/other")); err != nil {
		t.Fatal(err)
	}
	until(t, "the events have come", func() bool { return a.entry("d/other") != nil && a.entry("d/edited") != nil })
	if !a.entry("d").IsDir() {
		t.Error("files were published before their directory")
	}
	a.inLoop(func(r *Replica) { r.scanner.eventLane.reading = taken })
	holds(t, tree{"d/stays": "1", "d/edited": "two", "d/other": "4"}, a, b)
	if a.entry("d/deleted") != nil || a.entry("d/renamed") != nil {
		t.Error("a file that had gone was published")
	}
}

func TestSubtreesAreCutBetweenDirectories(t *testing.T) {
	dir := func(path string, files int, size int64) *newDir {
		return &newDir{path: path, files: slices.Repeat([]statResult{{info: safefs.Info{Size: size}}}, files), bytes: int64(files) * size}
	}
	for _, row := range []struct {
		name string
		dirs []*newDir
		want string
	}{
		{"all fits", []*newDir{dir("a", 1, 1), dir("a/x", 0, 0), dir("b", 2, 1)}, "[[a:1 a/x:0 b:2]]"},
		{"the second tree does not", []*newDir{dir("a", 600, 1), dir("b", 1, 1), dir("b/x", 600, 1)}, "[[a:600] [b:1 b/x:600]]"},
		{"a tree never fits", []*newDir{dir("a", 1, 1), dir("a/x", 600, 1), dir("a/y", 600, 1)}, "[[a:1] [a/x:600] [a/y:600]]"},
		{"a directory never fits", []*newDir{dir("a", 2100, 1), dir("b", 1, 1)}, "[[a:1000] [a:1000] [a:100 b:1]]"},
		{"its bytes never fit", []*newDir{dir("a", 6, maxStagedFile)}, "[[a:4] [a:2]]"},
	} {
		l := dirQueue{dirs: row.dirs}
		var got [][]string
		for len(l.dirs) > 0 {
			var one []string
			for _, p := range l.next().portions {
				one = append(one, fmt.Sprintf("%s:%d", p.path, p.count))
				p.files = p.files[p.count:]
			}
			got = append(got, one)
		}
		if fmt.Sprint(got) != row.want {
			t.Errorf("%s: got %v, want %s", row.name, got, row.want)
		}
	}
}

// Neither node may read a file again to store its merge base.
func TestTextsOfASubtreeAreKeptFromMemory(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"f": "first"}), startNode(t, "b", nil)
	connect(a, b)
	sameFolders(t, a, b)
	for _, n := range []*node{a, b} {
		until(t, n.name+" has listed what it keeps", func() (done bool) {
			n.inLoop(func(r *Replica) {
				done = r.bases.Done()
				if done {
					r.bases.Hold(true)
				}
			})
			return done
		})
	}
	tr := tree{"d/one": "a text\n", "d/sub/two": "another\n"}
	a.moveIn(tr)
	sameFolders(t, a, b)
	for _, n := range []*node{a, b} {
		n.inLoop(func(r *Replica) {
			if r.bases.IsQueued("d/one") || r.bases.IsQueued("d/sub/two") {
				t.Errorf("%s is going to read the texts again", n.name)
			}
			r.bases.Hold(false)
		})
		until(t, n.name+" has kept both", func() bool { return n.keptText(tr["d/one"]) && n.keptText(tr["d/sub/two"]) })
	}
}
