package deletionorder

import (
	"testing"
	"time"
)

// TestBothSidesWaitOnlyForAReplacement deletes files at some seconds, after one new file. It checks the last deletion.
func TestBothSidesWaitOnlyForAReplacement(t *testing.T) {
	type deletion struct{ second, size int64 }
	for _, row := range []struct {
		name    string
		newFile int64
		deleted []deletion
		waits   bool
	}{
		{"an archive of the same size", 1000, []deletion{{0, 1000}}, true},
		{"a result of ten times the size", 1000, []deletion{{0, 100}}, true},
		{"a film", 1001, []deletion{{0, 100}}, false},
		{"an empty file", 0, []deletion{{0, 100}}, false},
		{"a run adds up", 1000, []deletion{{0, 40}, {5, 40}, {10, 40}}, true},
		{"a pause ends a run", 1000, []deletion{{0, 5000}, {6, 40}}, false},
		{"a directory that is not read yet", AnySize, []deletion{{0, 1}}, true},
		{"an empty file is deleted", AnySize, []deletion{{0, 0}}, false},
	} {
		var sender Unsent
		var atSender string
		receiver, now, last := NewQueue(), time.Now(), ""
		sender.See("new", row.newFile, false, now)
		receiver.AddFile("new", "", row.newFile)
		for _, d := range row.deleted {
			at := now.Add(time.Duration(d.second) * time.Second)
			atSender, _ = sender.Awaited(sender.AddDeletion(d.size, at), at, true)
			last += "x"
			receiver.AddDeletion(last, d.size)
			receiver.Place(at)
			receiver.Release(func(string) bool { return true }, func(string) {})
		}
		if atReceiver, _ := receiver.Awaited(last); (atSender == "new") != row.waits || (atReceiver == "new") != row.waits {
			t.Errorf("%s: the sender waits for %q, and the receiver for %q; want a wait: %v", row.name, atSender, atReceiver, row.waits)
		}
	}
}

func TestSenderWaitsOnlyForEarlierFiles(t *testing.T) {
	var u Unsent
	now := time.Now()
	later := now.Add(time.Second)
	u.See("dir", AnySize, false, now)
	u.See("open", 10, true, now)
	run := u.AddDeletion(100, now)
	check := func(when string, withOpen bool, want string) {
		t.Helper()
		if got, _ := u.Awaited(run, now, withOpen); got != want {
			t.Errorf("%s: the deletion waits for %q, want %q", when, got, want)
		}
	}
	u.See("a later file", 10, false, later)
	u.See("dir/file", 10, false, later)
	u.Sweep(func(path string) bool { return path == "dir" }, later)
	check("after the directory was read", false, "dir/file")
	u.Sweep(func(path string) bool { return path == "dir/file" }, later.Add(-time.Millisecond))
	check("without open files", false, "")
	u.NoteRename("open", "renamed")
	check("after a rename", true, "renamed")
	u.Sweep(func(string) bool { return false }, now.Add(2*unseenTime))
	check("when the file is gone", true, "")
}
