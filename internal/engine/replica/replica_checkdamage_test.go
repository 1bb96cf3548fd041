package replica

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/flock"
	"resonate/pkg/fs/safefs"
)

// startOld starts a node with files of an hour ago: those of just now are read at every event, whatever their stat
// says.
func startOld(t testing.TB, name string, tr tree) *node {
	t.Helper()
	n := newNode(t, name, tr)
	for p, content := range tr {
		if !strings.HasSuffix(p, "/") && !strings.HasPrefix(content, "-> ") {
			n.age(p, time.Now().Add(-time.Hour))
		}
	}
	n.start()
	return n
}

// check checks n, beside the daemon if one runs, and returns what differs as "PATH: WHAT".
func (n *node) check(o control.CheckOptions) (found []string, sum control.CheckSummary) {
	n.t.Helper()
	report := func(r control.CheckReport) error {
		if d := r.Difference; d != nil {
			n.t.Logf("check of %s: %+v", n.name, *d)
			found = append(found, d.Path+": "+d.What)
			if d.Repaired && d.Repair == "" {
				n.t.Errorf("%s: mended, and not reported how", d.Path)
			}
		}
		if r.Summary != nil {
			sum = *r.Summary
		}
		return nil
	}
	var err error
	if n.cancel != nil {
		err = n.replica().Check(n.t.Context(), o, report)
	} else {
		err = n.onceReleased(func() error { return CheckAlone(n.t.Context(), n.o, o, report) })
	}
	if err != nil {
		n.t.Fatalf("check of %s: %v", n.name, err)
	}
	if sum.Differences != len(found) {
		n.t.Errorf("check of %s: %d differences in the summary, %d reported", n.name, sum.Differences, len(found))
	}
	slices.Sort(found)
	return found, sum
}

// wantCheck checks n, and wants exactly these differences.
func (n *node) wantCheck(o control.CheckOptions, want ...string) control.CheckSummary {
	n.t.Helper()
	got, sum := n.check(o)
	if !slices.Equal(got, want) {
		n.t.Fatalf("check of %s with %+v: got %q, want %q", n.name, o, got, want)
	}
	return sum
}

// sound fails the test if the deepest check finds any difference.
func (n *node) sound() {
	n.t.Helper()
	n.wantCheck(control.CheckOptions{Read: true})
}

// stopNode ends n for good, so that it can be checked without a daemon, or started again.
func (n *node) stopNode() {
	n.t.Helper()
	if err := n.end(); err != nil {
		n.t.Fatal(err)
	}
	n.cancel = nil
	eventually(n.t, "the folder is given back", func() string { // a node that ends may not have waited for the disk
		lock, err := os.Open(n.path(folder.StateDir + "/lock"))
		if err != nil {
			n.t.Fatal(err)
		}
		defer lock.Close()
		if err := flock.Try(lock); err != nil {
			return err.Error()
		}
		return ""
	})
}

// corrupt changes a byte of a file as a failing disk does, without any sign of a write.
func (n *node) corrupt(p string) {
	n.t.Helper()
	if n.cancel == nil {
		ctime := n.editKeepingMTime(p)
		n.editRecord(p, func(rec *index.Record) { rec.Disk.CTime, rec.Disk.Checked = ctime, ctime+int64(time.Minute) })
		return
	}
	n.inLoop(func(r *Replica) { // which does not look meanwhile
		rec, ctime := r.catalog.Record(p), n.editKeepingMTime(p)
		rec.CTime, rec.Checked = ctime, ctime+int64(time.Minute)
	})
}

// editKeepingMTime changes a byte of a file and sets its mtime back, so that its size, mtime and inode stay the same.
// It returns the ctime.
func (n *node) editKeepingMTime(p string) int64 {
	n.t.Helper()
	info := lstat(n.t, n.path(p))
	f, err := os.OpenFile(n.path(p), os.O_RDWR, 0)
	if err == nil {
		_, err = f.WriteAt([]byte("R"), 0)
		err = errors.Join(err, f.Close(), os.Chtimes(n.path(p), time.Time{}, info.ModTime()))
	}
	if err != nil {
		n.t.Error(err)
		return 0
	}
	root, err := safefs.Open(n.dir)
	if err != nil {
		n.t.Error(err)
		return 0
	}
	defer root.Close()
	now, err := root.Lstat(p)
	if err != nil {
		n.t.Error(err)
	}
	return now.CTime
}

// editIndex changes the index of a node that does not run.
func (n *node) editIndex(edit func(x *index.Index)) {
	n.t.Helper()
	x, err := index.Open(n.indexFile())
	if err != nil {
		n.t.Fatal(err)
	}
	edit(x)
	if err := x.Close(); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) indexFile() string {
	return filepath.Join(n.o.StateHome, "resonate", n.replica().Node().String(), "index.db")
}

// corruptIndex flips a byte in the index values of paths. It finds them by searching the file for their encoded
// entries.
func (n *node) corruptIndex(paths ...string) {
	n.t.Helper()
	entries := make(map[string]string) // canonical bytes -> one path
	n.editIndex(func(x *index.Index) {
		for _, path := range paths {
			rec, _, err := x.Read(path)
			if err != nil || rec == nil {
				n.t.Fatalf("read %s: %v, %v", path, rec, err)
			}
			if rec.Entry.FitsBundle() { // the bundle goes as a whole
				entries[string(rec.Entry.Content[:])] = path
			} else {
				entries[string(rec.Entry.Append(nil))] = path
			}
		}
	})
	b, err := os.ReadFile(n.indexFile())
	if err != nil {
		n.t.Fatal(err)
	}
	for raw, path := range entries {
		found := 0
		for at := 0; ; at++ {
			i := bytes.Index(b[at:], []byte(raw))
			if i < 0 {
				break
			}
			at += i
			b[at+len(raw)-1] ^= 0xff
			found++
		}
		if found == 0 {
			n.t.Fatalf("the entry of %s is not in the index", path)
		}
	}
	if err := os.WriteFile(n.indexFile(), b, 0o600); err != nil {
		n.t.Fatal(err)
	}
}

var checkTree = tree{"d/a": "content of a", "d/b": "content of b", "e/": "", "l": "-> d/a", "long": randomText(300_000)}.storable()

// randomText returns text that makes several blocks.
func randomText(n int) string {
	random := rand.New(rand.NewPCG(1, 2))
	b := make([]byte, n)
	for i := range b {
		b[i] = 'a' + byte(random.IntN(26))
	}
	return string(b)
}

// damages are what can be wrong with a node that does not run.
var damages = []struct {
	name   string
	damage func(n *node)
	read   bool     // needs -read
	want   []string // of a check without a daemon
	heals  bool     // a daemon that starts sees by itself
	gone   string   // deleted by the repair: the damage cannot be distinguished from a deletion
}{
	{name: "changed bytes, same size and mtime", damage: func(n *node) { n.corrupt("d/a") }, read: true, want: []string{"d/a: content"}},
	{name: "changed bytes of a long file", damage: func(n *node) { n.corrupt("long") }, read: true, want: []string{"long: content"}},
	{
		name: "a deleted record", want: []string{"d/a: unknown"}, heals: true,
		damage: func(n *node) { n.editIndex(func(x *index.Index) { commitIndex(n.t, x, index.Change{Path: "d/a"}) }) },
	},
	{name: "a missing file", damage: func(n *node) { n.remove("d/a") }, want: []string{"d/a: missing"}, heals: true, gone: "d/a"},
	{
		name: "an entry without a record of the disk", want: []string{"d/a: record"},
		damage: func(n *node) { n.editRecord("d/a", func(r *index.Record) { r.Disk = index.Disk{} }) }, heals: true,
	},
	{
		name: "a record of another size", want: []string{"d/b: record"}, heals: true,
		damage: func(n *node) { n.editRecord("d/b", func(r *index.Record) { r.Disk.Size++ }) },
	},
	{
		name: "a record without an entry", want: []string{"d/b: record"},
		damage: func(n *node) { n.editRecord("d/b", func(r *index.Record) { r.Entry = nil }) },
	},
	{
		name: "a wrong block list", want: []string{"long: blocks"},
		damage: func(n *node) {
			n.editIndex(func(x *index.Index) {
				rec, list, err := x.Read("long")
				if err != nil || len(list) < 2 {
					n.t.Fatalf("block list of long: %d blocks, %v", len(list), err)
				}
				list = append(merkle.BlockList{list[1]}, list...)
				commitIndex(n.t, x, index.Change{Path: "long", Record: rec, Blocks: list})
			})
		},
	},
	{name: "a garbled value", damage: func(n *node) { n.corruptIndex("long") }, want: []string{"long: index", "long: unknown"}, heals: true},
	{name: "a garbled bundle", damage: func(n *node) { n.corruptIndex("d/a") }, want: []string{"d/a: unknown", "d/b: unknown", "d: index"}, heals: true},
	{
		name: "garbled directories", heals: true,
		damage: func(n *node) { n.corruptIndex("d", "e") },
		want:   []string{": index", "d/a: unknown", "d/b: unknown", "d: index", "d: unknown", "e: index", "e: unknown"},
	},
}

func commitIndex(t testing.TB, x *index.Index, c index.Change) {
	t.Helper()
	if err := x.Commit([]index.Change{c}, nil); err != nil {
		t.Fatal(err)
	}
}

func (n *node) editRecord(path string, edit func(*index.Record)) {
	n.t.Helper()
	n.editIndex(func(x *index.Index) {
		rec, list, err := x.Read(path)
		if err != nil || rec == nil {
			n.t.Fatalf("read %s: %v", path, err)
		}
		edit(rec)
		commitIndex(n.t, x, index.Change{Path: path, Record: rec, Blocks: list})
	})
}

// snapshot reads all that a check must not change: every file of the folder with its stat, resonate's own included, and
// of the state.
func (n *node) snapshot() map[string]string {
	n.t.Helper()
	out := make(map[string]string)
	for _, dir := range []string{n.dir, n.o.StateHome} {
		err := filepath.WalkDir(dir, func(full string, d os.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info := lstat(n.t, full)
			out[full] = fmt.Sprint(info.Mode(), info.Size(), info.ModTime().UnixNano())
			if info.Mode().IsRegular() {
				b, err := os.ReadFile(full)
				out[full] += string(b)
				return err
			}
			return nil
		})
		if err != nil {
			n.t.Fatal(err)
		}
	}
	return out
}
