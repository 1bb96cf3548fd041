package watcher

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"resonate/internal/test/level"

	"go.uber.org/goleak"
)

const maxWait = 2 * time.Minute // for conditions that come true in milliseconds

func TestMain(m *testing.M) {
	level.Parallel(6)
	goleak.VerifyTestMain(m)
}

// rig is a running Watcher over a temporary folder, and a reader that keeps what it reports.
type rig struct {
	*Watcher
	t    testing.TB
	base string // contains the folder, "root", and any files outside it
	root string
	run  chan error // result of Run

	mu     sync.Mutex
	busy   map[string]bool
	paths  map[string]bool
	rescan map[string]bool
	heard  chan struct{} // signalled after each batch
	idle   chan struct{} // received from by the reader between two batches
}

// newRig makes the folder; prepare puts things into it, set changes the Watcher before it runs.
func newRig(t testing.TB, prepare func(root string), set func(w *Watcher)) *rig {
	t.Helper()
	base, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	r := &rig{t: t, base: base, root: filepath.Join(base, "root"), run: make(chan error, 1),
		busy: map[string]bool{}, heard: make(chan struct{}, 1), idle: make(chan struct{})}
	r.reset()
	if err := os.MkdirAll(filepath.Join(r.root, ".resonate/watch"), 0o755); err != nil {
		t.Fatal(err)
	}
	if prepare != nil {
		prepare(r.root)
	}
	r.Watcher, err = New(Options{
		Root:     r.root,
		Skip:     func(p string) bool { return p == ".resonate" },
		Busy:     r.isBusy,
		Sentinel: ".resonate/watch",
	})
	if err != nil {
		t.Fatal(err)
	}
	if set != nil {
		set(r.Watcher)
	}
	return r
}

// start runs the Watcher and its reader until the test ends, and waits for Ready.
func (r *rig) start() *rig {
	r.t.Helper()
	r.launch()
	go r.read()
	select {
	case <-r.Ready():
	case <-time.After(maxWait):
		r.t.Fatal("not ready")
	}
	return r
}

func (r *rig) launch() {
	ctx, cancel := context.WithCancel(context.Background())
	go func() { r.run <- r.Run(ctx) }()
	r.t.Cleanup(func() {
		cancel()
		<-r.stopped
	})
}

func (r *rig) read() {
	for {
		select {
		case b, ok := <-r.Batches():
			if !ok {
				return
			}
			r.take(b)
		case <-r.idle:
		}
	}
}

func (r *rig) take(b Batch) {
	r.mu.Lock()
	for _, p := range b.Paths {
		if fi, err := os.Lstat(r.abs(p)); Mechanism == "kqueue" && err == nil && fi.IsDir() && b.Change(p) == Names {
			continue // only its entries have changed
		}
		r.paths[p] = true
	}
	for _, p := range b.Rescan {
		r.rescan[p] = true
	}
	r.mu.Unlock()
	select {
	case r.heard <- struct{}{}:
	default:
	}
}

func (r *rig) isBusy(p string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.busy[p]
}

func (r *rig) setBusy(p string, busy bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.busy[p] = busy
}

func (r *rig) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paths, r.rescan = map[string]bool{}, map[string]bool{}
}

// flush returns when the reader has handled all changes.
func (r *rig) flush() {
	r.t.Helper()
	r.flushOnly()
	r.idle <- struct{}{}
}

func (r *rig) flushOnly() {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), maxWait)
	defer cancel()
	if err := r.Flush(ctx); err != nil {
		r.t.Fatalf("%v; status %+v", err, r.Status())
	}
}

// wait returns when the condition holds; it is tried after each batch.
func (r *rig) wait(what string, cond func() bool) {
	r.t.Helper()
	deadline := time.After(maxWait)
	for {
		r.mu.Lock()
		ok := cond()
		r.mu.Unlock()
		if ok {
			return
		}
		select {
		case <-r.heard:
		case <-deadline:
			r.t.Fatalf("%s: not within %v; paths %v rescan %v", what, maxWait, keys(r.paths), keys(r.rescan))
		}
	}
}

// reported flushes, and returns all paths reported since the last reset.
func (r *rig) reported() []string {
	r.t.Helper()
	r.flush()
	r.mu.Lock()
	defer r.mu.Unlock()
	return keys(r.paths)
}

func (r *rig) write(name, content string) {
	r.t.Helper()
	writeFile(r.t, filepath.Join(r.root, name), content)
}

func writeFile(t testing.TB, name, content string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
}

func keys(m map[string]bool) []string {
	s := []string{}
	for k := range m {
		s = append(s, k)
	}
	slices.Sort(s)
	return s
}
