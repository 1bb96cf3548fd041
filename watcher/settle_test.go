//go:build unix

package watcher

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestBusyFile(t *testing.T) {
	t.Parallel()
	const never = time.Hour
	tests := []struct {
		name string
		set  func(w *Watcher)
		do   func(t *testing.T, r *rig, f *os.File)
	}{
		{"reported when closed", func(w *Watcher) { w.t.settleMax, w.t.growing, w.t.settleBound = never, never, never },
			func(_ *testing.T, r *rig, _ *os.File) { r.setBusy("f", false) }},
		{"reported when at rest", func(w *Watcher) { w.t.growing, w.t.settleBound = never, never },
			func(*testing.T, *rig, *os.File) {}},
		{"removed while busy", func(w *Watcher) {
			w.t.settleMin, w.t.settleMax, w.t.growing, w.t.settleBound = never, never, never, never
		},
			func(t *testing.T, r *rig, _ *os.File) {
				if err := os.Remove(filepath.Join(r.root, "f")); err != nil {
					t.Fatal(err)
				}
			}},
		{"replaced while busy", func(w *Watcher) {
			w.t.settleMin, w.t.settleMax, w.t.growing, w.t.settleBound = never, never, never, never
		},
			func(_ *testing.T, r *rig, _ *os.File) {
				r.write("g", "new")
				r.wait("g reported", func() bool { return r.paths["g"] })
				r.setBusy("f", false)
				do(r.t, r.root, "mv g f")
			}},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			r := newRig(t, nil, tt.set)
			r.setBusy("f", true)
			r.start()
			f, err := os.Create(filepath.Join(r.root, "f"))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if Mechanism == "kqueue" { // it misses a name that is gone before the next listing
				r.write("later", "x")
				r.wait("later reported", func() bool { return r.paths["later"] })
			}
			tt.do(t, r, f)
			r.wait("f reported", func() bool { return r.paths["f"] })
		})
	}
}

// A file that is busy is not reported with the changes of its time; one that is not, is.
func TestBusyFileWaits(t *testing.T) {
	r := newRig(t, nil, func(w *Watcher) {
		w.t.settleMax, w.t.growing, w.t.settleBound = time.Hour, time.Hour, time.Hour
	})
	r.setBusy("f", true)
	r.setBusy("d/f", true)
	r.start()
	r.write("f", "1")
	r.write("d/f", "1")
	r.write("g", "1")
	r.wait("g reported", func() bool { return r.paths["g"] && r.paths["d"] })
	r.mu.Lock()
	early := r.paths["f"] || r.paths["d/f"]
	r.mu.Unlock()
	if early {
		t.Errorf("reported while busy: %q", keys(r.paths))
	}
	flushed := make(chan struct{})
	go func() { defer close(flushed); r.flush() }()
	r.setBusy("f", false)
	r.setBusy("d/f", false)
	<-flushed
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.paths["f"] || !r.paths["d/f"] {
		t.Errorf("flushed without the busy files: %q", keys(r.paths))
	}
}

// A file that has been idle for a long time is reported at once, even if it is open for writing.
func TestRestedFile(t *testing.T) {
	r := newRig(t, nil, func(w *Watcher) { w.t.settleMin, w.t.settleMax, w.t.settleBound = time.Hour, time.Hour, time.Hour })
	r.setBusy("f", true)
	r.start()
	outside, past := filepath.Join(r.base, "f"), time.Now().Add(-time.Hour)
	writeFile(t, outside, "old")
	if err := os.Chtimes(outside, past, past); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(outside, filepath.Join(r.root, "f")); err != nil {
		t.Fatal(err)
	}
	r.wait("f reported", func() bool { return r.paths["f"] })
}

// writer appends to a file until stopped.
func writer(t *testing.T, name string) (stop func()) {
	t.Helper()
	f, err := os.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer f.Close()
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
				if _, err := f.WriteString("more"); err != nil {
					t.Error(err)
					return
				}
			}
		}
	}()
	return func() { close(quit); <-done }
}

func TestEndlessWriter(t *testing.T) {
	t.Parallel()
	const bound = 200 * time.Millisecond
	r := newRig(t, nil, func(w *Watcher) { w.t.settleMax, w.t.growing, w.t.settleBound = time.Hour, time.Hour, bound })
	r.setBusy("log", true)
	r.start()
	start := time.Now()
	stop := writer(t, filepath.Join(r.root, "log"))
	defer stop()
	for round := range 3 {
		r.reset()
		r.wait("log reported", func() bool { return r.paths["log"] })
		if took, want := time.Since(start), time.Duration(round+1)*bound; took < want {
			t.Errorf("round %d: reported after %v, want it after %v", round, took, want)
		}
	}
}

// A large file that somebody writes to is not reported each time that it rests for a moment, unless somebody waits for
// that.
func TestLargeBusyFile(t *testing.T) {
	t.Parallel()
	r := newRig(t, nil, func(w *Watcher) { w.t.settleBound, w.t.busyRate = time.Millisecond, 1 })
	r.setBusy("download", true)
	r.setBusy("empty", true)
	r.start()
	outside := filepath.Join(r.base, "download")
	writeFile(t, outside, strings.Repeat("a part of it", 10_000))
	if err := os.Rename(outside, filepath.Join(r.root, "download")); err != nil {
		t.Fatal(err)
	}
	r.write("empty", "")
	r.wait("empty reported", func() bool { return r.paths["empty"] })
	r.mu.Lock()
	early := r.paths["download"]
	r.mu.Unlock()
	if early {
		t.Error("a large file was reported as soon as a small one, while it was being written")
	}
	r.flush()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.paths["download"] {
		t.Error("flushed without the large file")
	}
}

func TestCostOfLargeFiles(t *testing.T) {
	for size, want := range map[int64]time.Duration{0: 0, 32 << 10: 976562 * time.Nanosecond, 1 << 30: 32 * time.Second, 1 << 62: costMax} {
		if got := defaults.cost(size); got != want {
			t.Errorf("%d bytes: got %v, want %v", size, got, want)
		}
	}
}

// keptOpenRig has a busy file that takes two seconds at busyRate. It does not run: the test calls its checks.
func keptOpenRig(t *testing.T) (r *rig, reportAfter func(limit time.Duration) time.Duration) {
	content := strings.Repeat("x", 64<<10)
	r = newRig(t, nil, func(w *Watcher) { w.t.busyRate = 32 << 10 })
	t.Cleanup(r.stop)
	r.setBusy("f", true)
	now := time.Now()
	return r, func(limit time.Duration) time.Duration {
		r.write("f", content)
		fi, _ := r.lstat("f")
		began := now
		if !r.settling.has("f") {
			r.settle("f", r.newSettler("f", fi, Content, now), written)
		}
		for r.settling.has("f") && now.Sub(began) < limit {
			now = now.Add(100 * time.Millisecond)
			r.checkSettling(now)
		}
		return now.Sub(began).Truncate(time.Second)
	}
}

func TestLargeOpenFileIsReportedLessAndLessOften(t *testing.T) {
	_, reportAfter := keptOpenRig(t)
	for _, want := range []time.Duration{2, 4, 8, 16, 32, 64, 2} { // 64 s without a change are a rest
		if got := reportAfter(time.Hour); got != want*time.Second {
			t.Errorf("reported after %v, want %d s", got, want)
		}
	}
}

func TestLargeOpenFileWaitsForAReceiver(t *testing.T) {
	r, reportAfter := keptOpenRig(t)
	r.o.Wanted = func() bool { return false }
	if got := reportAfter(time.Minute); got != time.Minute {
		t.Errorf("reported after %v, with nobody to receive it", got)
	}
	if got := r.Status().Delayed; got != 1 {
		t.Errorf("%d files count as delayed, want 1", got)
	}
	r.setBusy("f", false)
	if r.checkSettling(time.Now().Add(2 * time.Minute)); r.settling.has("f") || r.Status().Delayed != 0 {
		t.Error("it is not reported when it is closed")
	}
}
