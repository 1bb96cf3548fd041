//go:build unix

package kqueue

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fsnotify/fsnotify"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	create, write, remove, chmod = fsnotify.Create, fsnotify.Write, fsnotify.Remove, fsnotify.Chmod

	maxWait = 2 * time.Minute
)

type events = map[string]fsnotify.Op

// A rig watches a temporary directory, and its subdirectory "barrier". These take two descriptors of the budget.
type rig struct {
	*Watcher
	t    *testing.T
	root string
}

func newRig(t *testing.T, budget int, interval time.Duration, script string) *rig {
	return newRigUnder(t, &Budget{Limit: budget}, interval, script)
}

func newRigUnder(t *testing.T, budget *Budget, interval time.Duration, script string) *rig {
	r := &rig{t: t, root: t.TempDir()}
	r.sh("mkdir barrier; " + script)
	var err error
	if r.Watcher, err = New(Options{Budget: budget, Interval: interval, Barrier: r.root + "/barrier"}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { r.Close() })
	r.add("barrier")
	r.add(".")
	return r
}

func (r *rig) add(dir string) {
	r.t.Helper()
	if err := r.Add(filepath.Join(r.root, dir)); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) sh(script string) {
	r.t.Helper()
	cmd := exec.Command("sh", "-ec", script)
	cmd.Dir = r.root
	if out, err := cmd.CombinedOutput(); err != nil {
		r.t.Fatalf("%s: %v: %s", script, err, out)
	}
}

// atOnce runs a script whose changes the Watcher sees only when all are made.
func (r *rig) atOnce(script string) {
	r.t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.sh(script)
}

// until returns the events up to the first of a path.
func (r *rig) until(path string) events {
	r.t.Helper()
	got := events{}
	for deadline := time.After(maxWait); got[path] == 0; {
		select {
		case ev := <-r.Events:
			name, _ := filepath.Rel(r.root, ev.Name)
			got[name] |= ev.Op
		case <-deadline:
			r.t.Fatalf("no event for %s; got %v", path, got)
		}
	}
	return got
}

// flush returns the events of all changes so far.
func (r *rig) flush() events {
	r.t.Helper()
	name := fmt.Sprint("barrier/", time.Now().UnixNano())
	if err := os.WriteFile(filepath.Join(r.root, name), nil, 0o600); err != nil {
		r.t.Fatal(err)
	}
	got := r.until(name)
	maps.DeleteFunc(got, func(name string, _ fsnotify.Op) bool { return strings.HasPrefix(name, "barrier") })
	return got
}

func TestEvents(t *testing.T) {
	for _, tt := range []struct {
		name, before, script string
		want                 events
	}{
		{"write", "touch f", "echo x >>f", events{"f": write}},
		{"chmod", "touch f", "chmod 700 f", events{"f": chmod}},
		{"new file", "", "echo x >f", events{".": write, "f": create | write}},
		{"name that came and went", "", "touch f; rm f", events{".": write}},
		{"rename", "touch f", "mv f g", events{".": write, "f": remove, "g": create}},
		{"rename and write", "touch f", "mv f g; echo x >>g", events{".": write, "f": remove, "g": create | write}},
		{"away and back", "touch f", "mv f g; mv g f", events{".": write, "f": create}},
		{"hard links", "touch f; ln f g", "echo x >>f", events{"f": write, "g": write}},
		{"beside a dangling link", "ln -s nowhere .#a", "echo x >f", events{".": write, "f": create | write}},
		{"link is not followed", "mkdir d; touch d/f; ln -s d/f l", "echo x >>d/f", events{}},
		{"link is replaced", "ln -s a l", "ln -s b m; mv m l", events{".": write, "l": remove | create}},
		{"pipe is not opened", "", "mkfifo p", events{".": write, "p": create}},
		{"mode of a directory without a watch", "mkdir d", "chmod 711 d", events{"d": chmod}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t, 100, time.Hour, tt.before)
			r.atOnce(tt.script)
			if got := r.flush(); !maps.Equal(got, tt.want) {
				t.Errorf("got %v, want %v", got, tt.want)
			}
		})
	}
}

func TestNewDirectoryAtAnOldName(t *testing.T) {
	r := newRig(t, 100, time.Hour, "mkdir site; touch site/f")
	r.add("site")
	r.sh("mv site site.old; mkdir site; touch site/f")
	r.flush()
	r.add("site")
	r.sh("echo x >>site.old/f")
	if got := r.flush(); len(got) > 0 {
		t.Errorf("a write in the old directory: got %v, want nothing", got)
	}
	r.sh("echo x >>site/f")
	r.until("site/f") // without a poll
}

func TestBudget(t *testing.T) {
	const budget, files = 5, 20
	each := func(command string) string { return fmt.Sprintf("for i in $(seq %d); do %s; done", files, command) }
	r := newRig(t, budget, time.Hour, "mkdir a b c d; "+each("touch f$i"))
	check := func(polled int) {
		t.Helper()
		barriers, _ := os.ReadDir(r.root + "/barrier")
		if got := r.Polled() - len(barriers); got != polled {
			t.Errorf("%d files are polled, want %d", got, polled)
		}
	}
	check(files - 3)
	r.sh(each("echo x >>f$i; touch g$i"))
	got := r.flush()
	for i := 1; i <= files; i++ {
		if f, g := fmt.Sprint("f", i), fmt.Sprint("g", i); !got[f].Has(write) || !got[g].Has(create) {
			t.Errorf("%s: got %v, %s: got %v", f, got[f], g, got[g])
		}
	}
	check(2*files - 3)

	r.sh("echo x >>f1")
	r.flush()
	r.sh("echo x >>f1")
	r.until("f1") // without a poll: the file that changed last has a descriptor

	for _, dir := range []string{"a", "b", "c"} {
		r.add(dir)
	}
	check(2 * files)
	if err := r.Add(r.root + "/d"); !errors.Is(err, syscall.EMFILE) {
		t.Errorf("a directory beyond the budget: got %v, want EMFILE", err)
	}
	r.sh("rm f* g*")
	r.flush()
	check(0)
}

// A Watcher that comes later gets its directories, and its share of the files.
func TestSharedBudget(t *testing.T) {
	const script = "for i in $(seq 20); do touch f$i; done"
	budget := &Budget{Limit: 10}
	first := newRigUnder(t, budget, time.Hour, script)
	second := newRigUnder(t, budget, time.Hour, script)
	for _, r := range []*rig{first, second} {
		r.sh("echo x >>f1")
		if got := r.flush(); !got["f1"].Has(write) {
			t.Errorf("f1: got %v, want a write", got["f1"])
		}
		r.mu.Lock()
		if got := len(r.files); got != 3 {
			t.Errorf("a watcher holds %d files, want 3", got)
		}
		r.mu.Unlock()
	}
}

func TestNewestFilesGetTheDescriptors(t *testing.T) {
	r := newRig(t, 6, time.Hour, "for i in $(seq 100); do touch -t 200101010000 f$i; done; touch f7 f40 f93")
	r.flush()
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range []string{"f7", "f40", "f93"} {
		if r.dirs[r.root].entries[name].file == nil {
			t.Errorf("%s is polled, although it is one of the newest files", name)
		}
	}
}

func TestPoll(t *testing.T) {
	r := newRig(t, 2, time.Millisecond, "touch f")
	r.sh("echo x >>f")
	r.until("f")
}

func TestCloseReleasesDescriptors(t *testing.T) {
	count := func() int {
		open, _ := os.ReadDir("/dev/fd")
		return len(open)
	}
	count() // the first file starts Go's poller
	before := count()
	t.Run("watch", func(t *testing.T) {
		r := newRig(t, 100, time.Hour, "mkdir d; touch f g d/f")
		r.add("d")
		r.sh("mv f d/g; rm g; touch h")
		r.flush()
	})
	if after := count(); after > before {
		t.Errorf("%d descriptors are open, were %d", after, before)
	}
}
