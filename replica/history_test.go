package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/control"
	"resonate/folder"
)

func TestHistoryKeepsWhatPeersDisplace(t *testing.T) {
	t.Parallel()
	base := tree{"f": "one", "d/g.txt": "g", "l": "-> first", "d/e/deep": "deep"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	a.write("f", "two")
	holds(t, tree{"f": "two", "d/g.txt": "g", "l": "-> first", "d/e/deep": "deep"}, a, b)
	a.write("f", "three")
	a.remove("d")
	a.link("l", "second", time.Now())
	holds(t, tree{"f": "three", "l": "-> second"}, a, b)
	want := map[string][]string{"f": {"two", "one"}, "d/g.txt": {"g"}, "l": {"-> first"}, "d/e/deep": {"deep"}}
	got := b.history()
	for p, list := range want {
		if !slices.Equal(got[p], list) {
			t.Errorf("history of %s: got %q, want %q", p, got[p], list)
		}
	}
	if len(got) != len(want) {
		t.Errorf("history: got %v, want %v", got, want)
	}
	if got := a.history(); len(got) != 0 {
		t.Errorf("history of a: got %v, want none", got)
	}
	list, err := b.replica().History(t.Context(), "d")
	if err != nil || len(list) != 2 || list[0].Path != "d/e/deep" || list[1].Path != "d/g.txt" || list[1].Size != 1 || list[1].Kind != "file" {
		t.Errorf("history of d: got %+v, %v", list, err)
	}
}

func TestRestore(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("n", 250)
	base := tree{"f": "one", "d/g": "g", "l": "-> first", long: "long"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	a.write("f", "two")
	until(t, "two at b", func() bool { return b.tree()["f"] == "two" })
	between := time.Now()
	a.write("f", "three")
	a.remove("d")
	a.remove("l")
	a.remove(long)
	holds(t, tree{"f": "three"}, a, b)

	restore := func(p string, at time.Time) control.Kept {
		t.Helper()
		k, err := b.replica().Restore(t.Context(), p, at)
		if err != nil {
			t.Fatalf("restore %.20s: %v", p, err)
		}
		return k
	}
	if k := restore("f", time.Time{}); k.Path != "f" || k.Size != 3 {
		t.Errorf("restored: got %+v, want f of 3 bytes", k)
	}
	holds(t, tree{"f": "two"}, a, b)
	restore("f", between.Add(-time.Hour))
	holds(t, tree{"f": "one"}, a, b)
	restore("d", time.Time{})
	holds(t, tree{"f": "one", "d/g": "g"}, a, b)
	b.write("d/h", "h")
	b.write("d/g", "G")
	holds(t, tree{"f": "one", "d/g": "G", "d/h": "h"}, a, b)
	a.remove("d/h")
	holds(t, tree{"f": "one", "d/g": "G"}, a, b)
	restore("d", time.Time{}) // what nobody has deleted stays as it is, though earlier versions are kept
	holds(t, tree{"f": "one", "d/g": "G", "d/h": "h"}, a, b)
	if _, err := b.replica().Restore(t.Context(), "d", time.Time{}); err == nil || !strings.Contains(err.Error(), "-at") {
		t.Errorf("restore of a directory that lacks nothing: got %v, want an error that tells how earlier versions are had", err)
	}
	for _, name := range []string{"long", "long/g"} { // a directory that has the name of a file that is kept
		a.write(name, name)
		until(t, name+" at b", func() bool { return b.tree()[name] == name })
		a.remove("long")
		until(t, name+" at b no more, but kept", func() bool {
			_, err := os.Lstat(b.path("long")) // a directory goes after its files
			return os.IsNotExist(err) && b.keeps(name)
		})
	}
	b.write("long/h", "h")
	restore("long", time.Time{})
	until(t, "only what is missing is back", func() bool { return a.tree()["long/g"] == "long/g" && a.tree()["long/h"] == "h" })
	a.remove("long")
	restore("l", time.Time{})
	restore(long, time.Time{})
	holds(t, tree{"f": "one", "d/g": "G", "d/h": "h", "l": "-> first", long: "long"}, a, b)
	if !b.keeps("three") {
		t.Error("what the restored file displaced is lost")
	}
	_, err := b.replica().Restore(t.Context(), "never", time.Time{})
	if !errors.Is(err, control.ErrNotFound) || !strings.Contains(err.Error(), "resonate history") {
		t.Errorf("restore of what is not kept: got %v, want ErrNotFound with the remedy", err)
	}
	if _, err := b.replica().Restore(t.Context(), "f", time.Now().Add(time.Hour)); !errors.Is(err, control.ErrNotFound) {
		t.Errorf("restore as of the future: got %v, want ErrNotFound", err)
	}
}

// A directory, and the folder, come back as they were: what was made and deleted in between, such as the lock of a
// program, does not.
func TestRestoreDirectory(t *testing.T) {
	t.Parallel()
	base := tree{"repo/index": "one", "repo/refs/main": "1", "f": "f", "g": "g"}
	a, b := startNode(t, "a", base), startNode(t, "b", nil)
	connect(a, b)
	holds(t, base, a, b)
	before := time.Now()
	a.write("repo/index.lock", "two")
	until(t, "the lock at b", func() bool { return b.tree()["repo/index.lock"] == "two" })
	a.remove("repo/index.lock")
	a.write("f", "damaged")
	var lock []control.Kept
	until(t, "the lock in the history of b", func() bool {
		lock, _ = b.replica().History(t.Context(), "repo/index.lock")
		return len(lock) == 1 && b.tree()["f"] == "damaged"
	})
	restore := func(p string, at time.Time) {
		t.Helper()
		if _, err := b.replica().Restore(t.Context(), p, at); err != nil {
			t.Fatalf("restore %q: %v", p, err)
		}
	}
	a.remove("repo")
	a.remove("g")
	holds(t, tree{"f": "damaged"}, a, b)
	restore("", before)
	holds(t, base, a, b)

	// What went some time before the rest was deleted is another matter.
	earlier := folder.KeptPath(lock[0].Path, lock[0].Time.Add(-time.Minute))
	if err := os.Rename(b.path(lock[0].File), b.path(earlier)); err != nil {
		t.Fatal(err)
	}
	a.remove("repo")
	holds(t, tree{"f": "f", "g": "g"}, a, b)
	restore("repo", time.Time{})
	holds(t, base, a, b)
	restore("repo", time.Time{})
	until(t, "what was deleted before is back, too", func() bool { return a.tree()["repo/index.lock"] == "two" })
}

func TestTrimHistory(t *testing.T) {
	t.Parallel()
	now := time.Now()
	hour := func(n int) time.Time { return now.Add(-time.Duration(n) * time.Hour) }
	for _, row := range []struct {
		name string
		age  time.Duration
		size int64
		want []string
	}{
		{"no bounds", 0, 0, []string{"d/new", "d/old", "mid"}},
		{"by age", 90 * time.Minute, 0, []string{"d/new"}},
		{"by size, oldest first", 0, 25, []string{"d/new", "mid"}},
		{"by both", 150 * time.Minute, 15, []string{"d/new"}},
		{"nothing fits", 0, 1, nil},
	} {
		t.Run(row.name, func(t *testing.T) {
			n := newNode(t, "n", nil)
			r, err := Open(n.o)
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			for p, at := range map[string]time.Time{"d/old": hour(3), "mid": hour(2), "d/new": hour(1)} {
				writeFile(t, n.path(folder.KeptPath(p, at)), "ten bytes.")
			}
			r.o.HistoryAge, r.o.HistorySize = row.age, row.size
			if err := r.folder.TrimHistory(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); err != nil {
				t.Fatal(err)
			}
			var got []string
			list, err := r.History(t.Context(), "")
			for _, k := range list {
				got = append(got, k.Path)
			}
			if err != nil || !slices.Equal(got, row.want) {
				t.Errorf("kept: got %q, %v, want %q", got, err, row.want)
			}
			if _, err := os.Stat(n.path(folder.HistoryDir + "/d")); (err == nil) != slices.Contains(row.want, "d/new") {
				t.Errorf("directory of what is gone: got %v", err)
			}
		})
	}
}

// TestTrimWhatStoodBriefly has a log that was replaced each minute for two hours. Its versions do not drive out what
// was deleted before, nor the version of it that had stood for long.
func TestTrimWhatStoodBriefly(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", nil)
	now := time.Now()
	r, err := Open(n.o)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	put := func(p string, written, displaced time.Duration) {
		name := n.path(folder.KeptPath(p, now.Add(-displaced)))
		writeFile(t, name, "ten bytes.")
		if err := os.Chtimes(name, now, now.Add(-written)); err != nil {
			t.Fatal(err)
		}
	}
	put("deleted", 201*time.Hour, 200*time.Hour)
	put("log", 300*time.Hour, 5*time.Hour)
	for i := range time.Duration(120) {
		put("log", 3*time.Hour-i*time.Minute, 3*time.Hour-i*time.Minute-time.Second)
	}
	r.o.HistorySize = 40
	if err := r.folder.TrimHistory(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); err != nil {
		t.Fatal(err)
	}
	var got []string
	list, err := r.History(t.Context(), "")
	for _, k := range list {
		got = append(got, fmt.Sprintf("%s %.1f", k.Path, now.Sub(k.Time).Hours()))
	}
	if err != nil || len(got) != 4 || got[0] != "deleted 200.0" || got[1] != "log 1.0" || got[3] != "log 5.0" {
		t.Errorf("kept: got %q, %v, want what was deleted, and of the log the newest, another one and the one that stood for long", got, err)
	}
}

// TestTrimEmptyDirectories has directories in the history that were deleted as a whole, in which there were others
// without any file.
func TestTrimEmptyDirectories(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", nil)
	now := time.Now()
	r, err := Open(n.o)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for p, at := range map[string]time.Time{"repo": now.Add(-3 * time.Hour), "none": now.Add(-2 * time.Hour), "new": now} {
		tree{"refs/tags/": "", "refs/heads/": ""}.write(t, n.path(folder.KeptPath(p, at)))
	}
	writeFile(t, n.path(folder.KeptPath("repo", now.Add(-3*time.Hour))+"/config"), "config")
	if list, err := r.History(t.Context(), ""); err != nil || len(list) != 1 || list[0].Path != "repo/config" {
		t.Errorf("history: got %+v, %v, want the file alone", list, err)
	}
	r.o.HistoryAge = time.Hour
	if err := r.folder.TrimHistory(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(n.path(folder.HistoryDir))
	if err != nil || len(left) != 1 || !strings.HasPrefix(left[0].Name(), "new~") {
		t.Errorf("left: got %v, %v, want what is new alone", left, err)
	}
}

// TestTrimHistoryPastWhatStays has something in the history that cannot be removed, as the files of another user in a
// directory that was deleted as a whole: the rest is brought within its bounds all the same, and nothing newer goes in
// place of it.
func TestTrimHistoryPastWhatStays(t *testing.T) {
	t.Parallel()
	n := newNode(t, "n", nil)
	now := time.Now()
	r, err := Open(n.o)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	for p, hours := range map[string]time.Duration{"stays": 4, "old": 3, "mid": 2, "new": 1} {
		writeFile(t, n.path(folder.KeptPath(p, now.Add(-hours*time.Hour))), "ten bytes.")
	}
	first := true
	n.on("history.trim", func() error {
		defer func() { first = false }()
		if first {
			return fs.ErrPermission
		}
		return nil
	})
	r.o.HistorySize = 20
	if err := r.folder.TrimHistory(t.Context(), now, r.o.HistoryAge, r.o.HistorySize); !errors.Is(err, fs.ErrPermission) {
		t.Errorf("trim: got %v, want that something cannot be removed", err)
	}
	var got []string
	list, err := r.History(t.Context(), "")
	for _, k := range list {
		got = append(got, k.Path)
	}
	if want := []string{"mid", "new", "stays"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("kept: got %q, %v, want %q", got, err, want)
	}
}

// TestRestoreThatFails restores a file where its directory is a file by now: nothing is left of the try.
func TestRestoreThatFails(t *testing.T) {
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/f": "content"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"d/f": "content"}, a, b)
	a.remove("d")
	holds(t, tree{}, a, b)
	a.write("d", "a file")
	holds(t, tree{"d": "a file"}, a, b)
	if _, err := b.replica().Restore(t.Context(), "d/f", time.Time{}); err == nil {
		t.Error("restored d/f, though d is a file")
	}
	if left := leftovers(b); left != "" {
		t.Errorf("left over: %s", left)
	}
	if !b.keeps("content") {
		t.Error("the history has lost what was to be restored")
	}
}
