package watcher

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fsnotify/fsnotify"
)

func manyPaths() (paths []string) {
	for i := range rushFiles + 1 {
		paths = append(paths, fmt.Sprint(i))
	}
	return paths
}

func TestRushNeedsManyFilesInAShortTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := new(Watcher)
		report := func(every time.Duration, path func(i int) string) {
			for i := range 4 * rushFiles {
				time.Sleep(every)
				w.rush.note([]string{path(i)}, time.Now())
			}
		}
		each := func(i int) string { return fmt.Sprint(i) }
		if report(time.Millisecond, func(int) string { return "one" }); w.Rushing() {
			t.Error("one file is taken for many")
		}
		if report(20*time.Millisecond, each); w.Rushing() {
			t.Error("fifty files a second are a rush")
		}
		if report(5*time.Millisecond, each); !w.Rushing() {
			t.Error("two hundred files a second are no rush")
		}
		if time.Sleep(rushTime); w.Rushing() {
			t.Error("the rush does not end")
		}
	})
}

// A rushRig is a watcher in a rush, with a program that raises events.
type rushRig struct{ *Watcher }

func newRushRig(t *testing.T, every, during time.Duration) rushRig {
	events := make(chan fsnotify.Event, 1024)
	w := &Watcher{t: defaults, feed: &feed{events: events}, asked: make(chan struct{}, 1), flushes: make(map[string]*flush)}
	done := make(chan struct{})
	t.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		for end := time.Now().Add(during); time.Now().Before(end) && len(events) < cap(events); time.Sleep(every) {
			events <- fsnotify.Event{}
		}
	}()
	return rushRig{w}
}

// wait returns how long events gather after a batch. f, if it is not nil, is asked for a millisecond after the batch.
func (r rushRig) wait(t *testing.T, f *flush) time.Duration {
	if f != nil {
		time.AfterFunc(time.Millisecond, func() {
			r.mu.Lock()
			defer r.mu.Unlock()
			r.flushes["f"] = f
			signal(r.asked)
		})
	}
	began := time.Now()
	r.rush.note(manyPaths(), began)
	r.awaitRush(t.Context())
	if r.awaitRush(t.Context()) {
		t.Error("the events of one batch gather twice")
	}
	return time.Since(began)
}

func TestHowLongEventsGather(t *testing.T) {
	for _, c := range []struct {
		name          string
		every, during time.Duration
		flush         *flush
		want          time.Duration
	}{
		{"the rush goes on", 3 * time.Millisecond, time.Second, nil, RushPause},
		{"it ends", 3 * time.Millisecond, 15 * time.Millisecond, nil, 3 * rushGap},
		{"the feed fills", 30 * time.Microsecond, time.Second, nil, 2 * rushGap},
		{"a flush", 3 * time.Millisecond, time.Second, new(flush), time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			if got := newRushRig(t, c.every, c.during).wait(t, c.flush); got != c.want {
				t.Errorf("%s: got %v, want %v", c.name, got, c.want)
			}
		})
	}
}

func TestEveryOtherSyncEndsGathering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRushRig(t, 3*time.Millisecond, time.Second)
		for i, want := range []time.Duration{time.Millisecond, RushPause, time.Millisecond} {
			if got := r.wait(t, &flush{quick: true}); got != want {
				t.Errorf("call %d: got %v, want %v", i, got, want)
			}
			if got := r.wait(t, nil); got != 0 {
				t.Errorf("call %d: it waits for another %v", i, got)
			}
			clear(r.flushes)
		}
	})
}
