package flush

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"resonate/pkg/fs/safefs"
)

// A rig is a Flusher whose disk and log count their calls.
type rig struct {
	*Flusher
	posted chan func()
	slow   chan struct{} // SyncFS waits until it is closed
	fails  map[string]error

	mu    sync.Mutex
	calls map[string]int
	done  map[string]error
}

type rigLog struct{ *rig }

func (r *rig) call(kind, name string) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.calls[kind]++
	return r.fails[name]
}

func (r *rig) SyncEach(paths []string) (errs []error) {
	for _, path := range paths {
		errs = append(errs, r.call("file", path))
	}
	return errs
}

func (r *rig) SyncFS() error        { <-r.slow; return r.call("all", "all") }
func (l rigLog) Sync() error        { return l.call("log", "log") }
func (l rigLog) Generation() uint64 { return 7 }

func newRig(fails map[string]error) *rig {
	r := &rig{posted: make(chan func(), 8), slow: make(chan struct{}), fails: fails, calls: map[string]int{}, done: map[string]error{}}
	r.Flusher = New(Options{
		Disk: r, Log: rigLog{r}, Go: func(f func()) { go f() }, Post: func(f func()) { r.posted <- f },
		Failed: func() { r.calls["failed"]++ },
	})
	return r
}

func (r *rig) add(paths ...string) {
	for _, path := range paths {
		r.Add(Request{Paths: []string{path}, Done: func(err error) { r.done[path] = err }})
	}
}

// turn starts what is queued, and takes in the flushes that end.
func (r *rig) turn() {
	r.Start()
	for synctest.Wait(); len(r.posted) > 0; {
		(<-r.posted)()
	}
}

func TestSmallEditPassesALargeGroup(t *testing.T) {
	if !safefs.SyncFSWaits {
		t.Skip("only Linux has syncfs")
	}
	synctest.Test(t, func(t *testing.T) {
		r := newRig(nil)
		for i := range 100 {
			r.add(fmt.Sprint(i))
		}
		r.turn()
		r.add("edit")
		r.turn()
		if _, done := r.done["edit"]; !done || len(r.done) != 1 || r.Oldest() != 7 {
			t.Errorf("while syncfs runs: done %v, oldest generation %d; want the edit alone, and 7", r.done, r.Oldest())
		}
		close(r.slow)
		r.turn()
		if got := []int{len(r.done), r.calls["file"], r.calls["all"], r.calls["log"]}; !slices.Equal(got, []int{101, 1, 1, 2}) {
			t.Errorf("done, and syncs of files, of all and of the log: got %v, want [101 1 1 2]", got)
		}
	})
}

func TestSmallGroupsOfABulkTransferUseSyncFS(t *testing.T) {
	if !safefs.SyncFSWaits {
		t.Skip("only Linux has syncfs")
	}
	synctest.Test(t, func(t *testing.T) {
		r := newRig(nil)
		close(r.slow)
		for _, step := range []struct {
			pause            time.Duration
			files, each, all int // each and all count the syncs so far
		}{{0, 100, 0, 1}, {bulkPause / 2, 10, 0, 2}, {0, 1, 1, 2}, {bulkPause, 10, 11, 2}} {
			time.Sleep(step.pause)
			r.add(make([]string, step.files)...)
			r.turn()
			if r.calls["file"] != step.each || r.calls["all"] != step.all {
				t.Errorf("%+v: got the calls %v", step, r.calls)
			}
		}
	})
}

func TestEditDoesNotJoinBulkWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(nil)
		r.add(make([]string, 50)...)
		r.Add(Request{Paths: []string{"edit"}, Edit: true, Done: func(err error) { r.done["edit"] = err }})
		r.add(make([]string, 50)...)
		r.turn()
		if _, done := r.done["edit"]; !done {
			t.Error("the edit waits for syncfs")
		}
		close(r.slow)
		r.turn()
	})
}

func TestEditDoesNotWaitForAnEarlierOne(t *testing.T) {
	if !safefs.HasSyncFS {
		t.Skip("this system has no syncfs")
	}
	synctest.Test(t, func(t *testing.T) {
		r := newRig(map[string]error{"first": fs.ErrPermission}) // so that it takes the slow syncfs
		for _, path := range []string{"first", "second"} {
			r.Add(Request{Paths: []string{path}, Edit: true, Done: func(err error) { r.done[path] = err }})
			r.turn()
		}
		if _, done := r.done["second"]; !done || len(r.done) != 1 || r.Oldest() != 7 {
			t.Errorf("done %v, oldest generation %d; want the second edit alone, and 7", r.done, r.Oldest())
		}
		close(r.slow)
		r.turn()
	})
}

func TestLargeGroupEndsOverSeveralTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bad, last := errors.New("bad"), fmt.Sprint(2*turnFiles)
		r := newRig(map[string]error{last: bad, "all": bad})
		close(r.slow)
		for i := range 2*turnFiles + 1 {
			r.add(fmt.Sprint(i))
		}
		for _, want := range []int{turnFiles, 2 * turnFiles, 2*turnFiles + 1} {
			if r.Oldest() != 7 {
				t.Errorf("after %d requests: the intents of the others are not kept", len(r.done))
			}
			if r.turn(); len(r.done) != want {
				t.Fatalf("%d requests have ended, want %d", len(r.done), want)
			}
		}
		if !errors.Is(r.done[last], bad) || r.Oldest() == 7 {
			t.Errorf("the last request got %v, and the oldest generation is %d", r.done[last], r.Oldest())
		}
	})
}

func TestErrors(t *testing.T) {
	bad := errors.New("bad")
	type errorCase struct {
		name   string
		fails  map[string]error
		a, b   error
		failed int
	}
	rows := []errorCase{
		{"one file", map[string]error{"a": bad}, bad, nil, 0},
		{"the log", map[string]error{"log": bad}, bad, bad, 0},
		{"a file that cannot be opened", map[string]error{"a": fs.ErrPermission}, nil, nil, 0},
		{"syncfs in its place", map[string]error{"a": fs.ErrPermission, "all": bad}, bad, bad, 1},
	}
	if !safefs.HasSyncFS {
		rows = append(rows[:2], errorCase{"a file, without syncfs", map[string]error{"a": fs.ErrPermission, "all": bad}, fs.ErrPermission, nil, 0})
	}
	for _, row := range rows {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(row.fails)
			close(r.slow)
			r.add("a", "b")
			r.turn()
			if len(r.done) != 2 || !errors.Is(r.done["a"], row.a) || !errors.Is(r.done["b"], row.b) || r.calls["failed"] != row.failed {
				t.Errorf("%s fails: got %v and the calls %v", row.name, r.done, r.calls)
			}
		})
	}
}

// TestEachFileIsFlushed counts the flushes of real files, also of one that is read-only. Without syncfs, a large group
// is flushed file by file too.
func TestEachFileIsFlushed(t *testing.T) {
	root, err := safefs.Open(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	paths := make([]string, fewFiles)
	if !safefs.SyncFSWaits {
		paths = make([]string, fewFiles+8)
	}
	for i := range paths {
		paths[i] = fmt.Sprint(i)
		if _, err := root.WriteFile("write", paths[i], []byte("content"), []uint32{0o644, 0o444}[i%2], 0); err != nil {
			t.Fatal(err)
		}
	}
	var flushes atomic.Int64
	root.SetFault(func(l safefs.Label) error {
		if l == "flush" {
			flushes.Add(1)
		}
		return nil
	})
	r := newRig(nil)
	if err := New(Options{Disk: root, Log: rigLog{r}}).Now(paths...); err != nil || int(flushes.Load()) != len(paths) || r.calls["log"] != 1 {
		t.Errorf("got %v, %d flushes of files and %d of the log; want %d and 1", err, flushes.Load(), r.calls["log"], len(paths))
	}
}
