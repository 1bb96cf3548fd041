//go:build unix

package watcher

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestFlushUnderLoad(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil, nil).start()
	const writers, files = 4, 1500
	var wg sync.WaitGroup
	for i := range writers {
		wg.Go(func() {
			for j := range files {
				writeFile(t, filepath.Join(r.root, fmt.Sprintf("w%d/d%d/f%d", i, j%40, j)), "x")
			}
		})
	}
	wg.Wait()
	r.flush()
	r.mu.Lock()
	defer r.mu.Unlock()
	for i := range writers {
		for j := range files {
			if p := fmt.Sprintf("w%d/d%d/f%d", i, j%40, j); !r.wasReported(p) {
				t.Fatalf("flushed without %s, status %+v, rescan %q", p, r.Status(), keys(r.rescan))
			}
		}
	}
}

// wasReported reports whether the path was reported, itself or by a rescan.
func (r *rig) wasReported(p string) bool {
	if r.paths[p] || r.rescan["."] {
		return true
	}
	for dir := filepath.Dir(p); dir != "."; dir = filepath.Dir(dir) {
		if r.rescan[dir] {
			return true
		}
	}
	return false
}

func TestFlushWaitsForReader(t *testing.T) {
	r := newRig(t, nil, nil)
	r.launch()
	<-r.Ready()
	r.write("f", "1")
	done := r.flushBegun()
	if len(done) != 0 {
		t.Fatalf("Flush returned %v before the change was received", <-done)
	}
	got := slices.DeleteFunc((<-r.Batches()).Paths, func(p string) bool { return p == "." && Mechanism == "kqueue" })
	if want := []string{"f"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	go r.read()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

// flushBegun starts a Flush, and returns its result to come when all events before it are handled.
func (r *rig) flushBegun() chan error {
	r.t.Helper()
	done := make(chan error, 1)
	go func() { done <- r.Flush(r.t.Context()) }()
	for deadline := time.Now().Add(maxWait); time.Now().Before(deadline) && len(done) == 0; runtime.Gosched() {
		r.Watcher.mu.Lock()
		for _, f := range r.flushes {
			if f.ended {
				r.Watcher.mu.Unlock()
				return done
			}
		}
		r.Watcher.mu.Unlock()
	}
	return done
}

// Sync waits for the events, but not for a file that is being written.
func TestSync(t *testing.T) {
	r := newRig(t, nil, func(w *Watcher) { w.t.settleBound, w.t.settleMax, w.t.growing = time.Hour, time.Hour, time.Hour })
	r.busy["open"] = true
	r.start()
	r.write("open", "1")
	r.write("closed", "1")
	ctx, cancel := context.WithTimeout(t.Context(), maxWait)
	defer cancel()
	if err := r.Sync(ctx); err != nil {
		t.Fatal(err)
	}
	r.idle <- struct{}{} // the reader has handled the batches that it received
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.wasReported("closed") || r.wasReported("open") {
		t.Errorf("got %q, want only the closed file", keys(r.paths))
	}
}

func TestCreated(t *testing.T) {
	p := newPending()
	for _, name := range []string{"saved", "swapped"} {
		p.add(name, Names)
		p.noteName(name, true, false)
	}
	p.noteName("swapped", false, true)
	p.noteName("not reported", true, false)
	if b := p.take(); !b.Created("saved") || b.Created("swapped") || b.Created("not reported") {
		t.Errorf("got %v, want only the saved file", b.created)
	}
}

func TestFlushFails(t *testing.T) {
	t.Run("deadline", func(t *testing.T) {
		r := newRig(t, nil, nil)
		r.launch()
		<-r.Ready()
		r.write("f", "1")
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Millisecond)
		defer cancel()
		if err := r.Flush(ctx); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want deadline exceeded", err)
		}
		if left, err := os.ReadDir(filepath.Join(r.root, r.o.Sentinel)); err != nil || len(left) != 0 {
			t.Errorf("left %v in the sentinel directory (%v)", left, err)
		}
	})
	t.Run("no sentinel directory", func(t *testing.T) {
		r := newRig(t, nil, nil).start()
		do(t, r.root, "rm .resonate/watch")
		if err := r.Flush(t.Context()); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("got %v, want not exist", err)
		}
	})
}

func TestSentinelReplaced(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil, func(w *Watcher) { w.t.poll = 20 * time.Millisecond }).start()
	do(t, r.root, "rm .resonate/watch\nmkdir .resonate/watch\nwrite f")
	if got, want := strings.Join(r.reported(), " "), "f"; got != want {
		t.Errorf("reported %q, want %q", got, want)
	}
}

func TestSlowReaderGetsOneBatch(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil, nil)
	r.launch()
	<-r.Ready()
	r.write("first", "1")
	for i := range 1000 {
		r.write(fmt.Sprintf("f%d", i%10), "x")
	}
	r.flushBegun()
	n, batches := map[string]int{}, 0
	for len(n) < 11 {
		b := <-r.Batches()
		batches++
		for _, p := range b.Paths {
			n[p]++
		}
	}
	if batches > 3 {
		t.Errorf("got %d batches: %v, want few", batches, n)
	}
}

func TestFlushEndsGathering(t *testing.T) {
	r := newRig(t, nil, nil).start()
	r.Gather(time.Hour)
	r.write("f", "1")
	r.flush()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.wasReported("f") {
		t.Error("flushed without what was written")
	}
}
