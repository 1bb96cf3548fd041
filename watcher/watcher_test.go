//go:build unix

package watcher

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"
)

// do executes a script, one command a line, in the folder.
func do(t testing.TB, root, script string) {
	t.Helper()
	for line := range strings.Lines(script) {
		f := strings.Fields(line)
		if len(f) == 0 {
			continue
		}
		args := f[1:]
		for i, a := range args {
			args[i] = filepath.Join(root, strings.NewReplacer(`\n`, "\n").Replace(a))
		}
		if err := command(f[0], args, f[len(f)-1]); err != nil {
			t.Fatalf("%s: %v", strings.TrimSpace(line), err)
		}
	}
}

func command(name string, args []string, last string) error {
	switch name {
	case "mkdir":
		return os.MkdirAll(args[0], 0o755)
	case "write":
		return os.WriteFile(args[0], []byte(args[0]), 0o644)
	case "append":
		return appendTo(args[0], "more")
	case "rm":
		return os.RemoveAll(args[0])
	case "mv":
		return syscall.Rename(args[0], args[1]) // os.Rename refuses to replace a directory.
	case "chmod":
		return os.Chmod(args[0], 0o700)
	case "symlink":
		return os.Symlink(last, args[0])
	case "link":
		return os.Link(args[0], args[1])
	case "swap":
		return exchange(args[0], args[1])
	}
	return fmt.Errorf("unknown command %q", name)
}

func appendTo(name, s string) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	_, err = io.WriteString(f, s)
	return errors.Join(err, f.Close())
}

func TestReports(t *testing.T) {
	odd := "\xff"
	if runtime.GOOS == "darwin" { // APFS refuses a name that is not UTF-8
		odd = "\x01"
	}
	tests := []struct {
		name, before, script string
		want                 []string
	}{
		{"create", "", "write a", []string{"a"}},
		{"write", "write a", "append a", []string{"a"}},
		{"rename over", "write a\nwrite b", "mv a b", []string{"a", "b"}},
		{"rename into place", "mkdir d", "write d/.tmp\nmv d/.tmp d/a", []string{"d/.tmp", "d/a"}},
		{"remove", "write a", "rm a", []string{"a"}},
		{"chmod file", "write a", "chmod a", []string{"a"}},
		{"chmod directory", "mkdir d", "chmod d", []string{"d"}},
		{"symlink", "", "symlink l nowhere", []string{"l"}},
		{"symlink to directory is not followed", "mkdir ../out\nsymlink l ../out", "write ../out/f", []string{}},
		{"hard link", "write a", "link a b", []string{"b"}},
		{"skipped", "", "write .resonate/x\nmkdir .resonate/d\nwrite .resonate/d/x", []string{}},
		{"deep directories with a file", "", "mkdir a/b/c/d\nwrite a/b/c/d/f\nwrite a/g",
			[]string{"a", "a/b", "a/b/c", "a/b/c/d", "a/b/c/d/f", "a/g"}},
		{"new directory is watched", "mkdir a/b", "mkdir a/b/c\nwrite a/b/c/f", []string{"a/b/c", "a/b/c/f"}},
		{"remove tree", "mkdir a/b\nwrite a/b/f", "rm a", []string{"a", "a/b", "a/b/f"}},
		{"remove tree and make it again", "mkdir a/b", "rm a\nmkdir a/b\nwrite a/b/f", []string{"a", "a/b", "a/b/f"}},
		{"move directory", "mkdir a/s\nwrite a/s/f", "mv a b", []string{"a", "b", "b/s", "b/s/f"}},
		{"move directory, change at once", "mkdir a/s\nwrite a/s/f", "mv a b\nappend b/s/f\nwrite b/s/g\nmkdir b/s/h",
			[]string{"a", "b", "b/s", "b/s/f", "b/s/g", "b/s/h"}},
		{"move directory into another", "mkdir a/s\nmkdir b", "mv a b/c\nwrite b/c/s/f", []string{"a", "b/c", "b/c/s", "b/c/s/f"}},
		{"move directory and make the old again", "mkdir a/s", "mv a b\nmkdir a/s\nwrite a/s/f\nwrite b/s/g",
			[]string{"a", "a/s", "a/s/f", "b", "b/s", "b/s/g"}},
		{"move directory over an empty one", "mkdir a/s\nmkdir b", "mv a b\nwrite b/s/f", []string{"a", "b", "b/s", "b/s/f"}},
		{"chain of moves", "mkdir a/x\nmkdir b/y", "mv b c\nmv a b\nmv c a\nwrite a/y/f\nwrite b/x/f",
			[]string{"a", "a/y", "a/y/f", "b", "b/x", "b/x/f", "c"}},
		{"directory into its own old name", "mkdir a/x", "mv a t\nmkdir a\nmv t a/b\nwrite a/b/x/f",
			[]string{"a", "a/b", "a/b/x", "a/b/x/f", "t"}},
		{"move directory out", "mkdir ../out\nmkdir a/s", "mv a ../out/a\nwrite ../out/a/s/f", []string{"a"}},
		{"move directory in", "mkdir ../out/s\nwrite ../out/s/f", "mv ../out a\nwrite a/s/g",
			[]string{"a", "a/s", "a/s/f", "a/s/g"}},
		{"move directory out and in", "mkdir a/s\nwrite a/s/f", "mv a ../out\nmv ../out b\nwrite b/s/g",
			[]string{"a", "b", "b/s", "b/s/f", "b/s/g"}},
		{"odd names", `mkdir d\ne`, `write d\ne/` + odd + "\nmkdir ...\nwrite .../f",
			[]string{"...", ".../f", "d\ne/" + odd}},
	}
	if canExchange {
		tests = append(tests, []struct {
			name, before, script string
			want                 []string
		}{
			{"swap files", "write a\nwrite b", "swap a b", []string{"a", "b"}},
			{"swap directories", "mkdir a/x\nmkdir b/y", "swap a b\nwrite a/y/f\nwrite b/x/f",
				[]string{"a", "a/y", "a/y/f", "b", "b/x", "b/x/f"}},
			{"swap directory and file", "mkdir a/x\nwrite b", "swap a b\nwrite b/x/f", []string{"a", "b", "b/x", "b/x/f"}},
		}...)
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t, func(root string) { do(t, root, tt.before) }, nil).start()
			before := scan(t, r.root)
			do(t, r.root, tt.script)
			got := slices.DeleteFunc(r.reported(), func(p string) bool { return passing(r.root, p, tt.want) })
			want, after := slices.Clone(tt.want), scan(t, r.root)
			if Mechanism == "kqueue" { // it may omit a name that was there only in between, or is gone with its directory
				want = slices.DeleteFunc(want, func(p string) bool {
					return !slices.Contains(got, p) && after[p] == nil && (before[p] == nil || after[path.Dir(p)] == nil)
				})
			}
			if !slices.Equal(got, want) {
				t.Errorf("reported %q, want %q", got, want)
			}
			everyDirectoryIsWatched(t, r)
		})
	}
}

// passing reports whether an unexpected path may have been reported, because it briefly existed below an expected one.
func passing(root, p string, want []string) bool {
	if _, err := os.Lstat(filepath.Join(root, p)); err == nil || slices.Contains(want, p) {
		return false
	}
	return slices.ContainsFunc(want, func(w string) bool { return strings.HasPrefix(p, w+"/") })
}

// everyDirectoryIsWatched creates a file in each directory, and expects it to be reported under the right name.
func everyDirectoryIsWatched(t *testing.T, r *rig) {
	t.Helper()
	r.reset()
	want := []string{}
	dirs := 0
	for rel, d := range scan(t, r.root) {
		if d.IsDir() {
			dirs++
			probe := path.Join(rel, "probe")
			writeFile(t, filepath.Join(r.root, probe), "")
			want = append(want, probe)
		}
	}
	slices.Sort(want)
	if got := r.reported(); !slices.Equal(got, want) {
		t.Errorf("probes reported %q, want %q", got, want)
	}
	if got := r.Status().Watched; got != dirs {
		t.Errorf("watched %d directories, want %d", got, dirs)
	}
	if got := len(r.feed.library.WatchList()); got != dirs+1 {
		t.Errorf("fsnotify watches %d directories, want %d and the sentinel: %q", got, dirs, r.feed.library.WatchList())
	}
}

// scan returns the folder's paths, including "." and excluding skipped ones.
func scan(t testing.TB, root string) map[string]fs.FileInfo {
	t.Helper()
	found := map[string]fs.FileInfo{}
	err := filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
			return nil
		}
		if err != nil {
			return err
		}
		if d.Name() == ".resonate" {
			return fs.SkipDir
		}
		rel, err := filepath.Rel(root, name)
		if err != nil {
			return err
		}
		fi, err := d.Info()
		if err == nil {
			found[filepath.ToSlash(rel)] = fi
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestNewRefuses(t *testing.T) {
	for _, tt := range []struct{ name, root, sentinel string }{
		{"relative root", "some/where", ""},
		{"missing root", filepath.Join(t.TempDir(), "missing"), ""},
		{"missing sentinel", t.TempDir(), "missing"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if _, err := New(Options{Root: tt.root, Sentinel: tt.sentinel}); err == nil {
				t.Error("no error")
			}
		})
	}
}

func TestRootGone(t *testing.T) {
	for _, tt := range []struct {
		name string
		do   func(r *rig) error
	}{
		{"moved", func(r *rig) error { return os.Rename(r.root, r.root+"2") }},
		{"removed", func(r *rig) error { return os.RemoveAll(r.root) }},
		{"replaced", func(r *rig) error {
			return errors.Join(os.Rename(r.root, r.root+"2"), os.Mkdir(r.root, 0o755))
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t, nil, nil).start()
			if err := tt.do(r); err != nil {
				t.Fatal(err)
			}
			select {
			case err := <-r.run:
				if !errors.Is(err, errRootGone) {
					t.Errorf("Run: %v, want ErrRootGone", err)
				}
			case <-time.After(maxWait):
				t.Fatal("Run goes on")
			}
			if err := r.Flush(t.Context()); err == nil {
				t.Error("Flush after Run: no error")
			}
		})
	}
}

// An unmounted root raises no event that fsnotify passes on; a poll finds it. Here the event is lost by other means.
func TestRootGoneFoundByPoll(t *testing.T) {
	r := newRig(t, nil, func(w *Watcher) { w.t.poll = 20 * time.Millisecond }).start()
	if err := r.feed.remove(r.root); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(r.root, r.root+"2"); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-r.run:
		if !errors.Is(err, errRootGone) {
			t.Errorf("Run: %v, want ErrRootGone", err)
		}
	case <-time.After(maxWait):
		t.Fatal("Run goes on")
	}
}

func BenchmarkLatency(b *testing.B) {
	r := newRig(b, nil, nil)
	r.launch()
	<-r.Ready()
	name := filepath.Join(r.root, "f")
	f, err := os.Create(name)
	if err != nil {
		b.Fatal(err)
	}
	defer f.Close()
	<-r.Batches()
	var took []time.Duration
	for b.Loop() {
		start := time.Now()
		if _, err := f.WriteAt([]byte("x"), 0); err != nil {
			b.Fatal(err)
		}
		<-r.Batches()
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	b.ReportMetric(float64(took[len(took)/2].Nanoseconds()), "p50-ns")
	b.ReportMetric(float64(took[len(took)*99/100].Nanoseconds()), "p99-ns")
}

func TestOneLook(t *testing.T) {
	ev := func(name string, op fsnotify.Op) fsnotify.Event { return fsnotify.Event{Name: name, Op: op} }
	tests := []struct {
		ev, next fsnotify.Event
		want     bool
	}{
		{ev("f", fsnotify.Create), ev("f", fsnotify.Write), true},
		{ev("f", fsnotify.Create|fsnotify.Write), ev("f", fsnotify.Chmod), true},
		{ev("f", fsnotify.Create), ev("f", fsnotify.Chmod), false},
		{ev("f", fsnotify.Create), ev("g", fsnotify.Create), false},
		{ev("f", fsnotify.Write), ev("f", fsnotify.Remove), false},
		{ev("f", fsnotify.Rename), ev("f", fsnotify.Create), false}, // another file
	}
	for _, tt := range tests {
		if got := canCoalesce(tt.ev, tt.next); got != tt.want {
			t.Errorf("%v, then %v: one look %v, want %v", tt.ev, tt.next, got, tt.want)
		}
	}
}

// library returns the instance as fsnotify has it.
