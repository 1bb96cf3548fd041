//go:build unix

package watcher

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestPausesDoubleUpToALimit(t *testing.T) {
	now := time.Now()
	for _, tt := range []struct {
		size    int64
		inFull  bool
		reports int
		want    time.Duration
	}{
		{1 << 20, false, 1, 62500 * time.Microsecond},
		{1 << 20, false, 5, time.Second},
		{1 << 20, false, 99, 2 * time.Second},
		{1 << 30, false, 1, 125 * time.Millisecond},
		{1 << 30, false, 99, 4 * time.Second},
		{1 << 30, true, 99, 64 * 32 * time.Second},
	} {
		end := pace{reports: tt.reports, reported: now}.pauseEnd(defaults.unit(tt.size, tt.inFull), now.Add(time.Hour))
		if got := end.Sub(now); got != tt.want {
			t.Errorf("%+v: the pause is %v", tt, got)
		}
	}
}

func TestOrderedChangeEndsPauses(t *testing.T) {
	for ordered, want := range map[bool][]string{false: {"done"}, true: {"done", "log"}} {
		r := newRig(t, nil, func(w *Watcher) { w.t.busyRate, w.o.Ordered = 1, func() bool { return ordered } })
		defer r.stop()
		r.write("log", strings.Repeat("x", 8<<10))
		r.write("done", "")
		change := func(name string) {
			fi, _ := r.lstat(name)
			r.file(name, fi, Content)
			r.closed[name] = true
		}
		change("log")
		r.publishClosed()
		r.pending.take()
		change("log")
		change("done")
		if r.publishClosed(); !slices.Equal(r.pending.take().Paths, want) || len(r.Closed()) > 0 {
			t.Errorf("ordered %v: the batch does not have just %q", ordered, want)
		}
	}
}
