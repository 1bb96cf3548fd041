package hooks

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/service"
)

// A bench is a node with one hook for the path conf. The command notes the state that it finds.
type bench struct {
	t     *testing.T
	state string
	feed  control.Feed
	set   *Set
	stop  func()

	mu       sync.Mutex
	synced   string
	arriving bool
	takes    time.Duration
	fails    error
	running  bool
	runs     []string
}

func newBench(t *testing.T) *bench {
	b := &bench{t: t, state: t.TempDir(), synced: "first"}
	b.start()
	t.Cleanup(func() { b.stop() })
	b.add("reload")
	b.want(time.Minute, "first")
	return b
}

func (b *bench) start() {
	ctx, cancel := context.WithCancel(context.Background())
	b.set = New("", b.state, b, slog.New(slog.DiscardHandler))
	b.set.execute = b.execute
	var running sync.WaitGroup
	running.Go(func() { b.set.Run(ctx) })
	b.stop = func() { cancel(); running.Wait() }
}

func (b *bench) add(command string) {
	err := Add(b.state, Hook{Name: "web", Path: "conf", Command: []string{command}, Seconds: 60})
	if err = errors.Join(err, b.set.Reload(b.t.Context())); err != nil {
		b.t.Fatal(err)
	}
}

func (b *bench) with(do func()) {
	b.mu.Lock()
	defer b.mu.Unlock()
	do()
}

func (b *bench) Changes(ctx context.Context, report func(control.Event) error) error {
	return b.feed.Listen(ctx, report)
}

func (b *bench) AwaitWhole(ctx context.Context, _ string) (state string, err error) {
	for arriving := true; arriving && ctx.Err() == nil; time.Sleep(time.Millisecond) {
		b.with(func() { state, arriving = b.synced, b.arriving })
	}
	return state, ctx.Err()
}

func (b *bench) execute(ctx context.Context, _ Hook) (_ string, err error) {
	var takes time.Duration
	b.with(func() {
		if b.running {
			b.t.Error("the hook runs twice at once")
		}
		b.running, b.runs, takes, err = true, append(b.runs, b.synced), b.takes, b.fails
	})
	defer b.with(func() { b.running = false })
	select {
	case <-time.After(takes):
		return "its output", err
	case <-ctx.Done():
		time.Sleep(killDelay)
		return "", ctx.Err()
	}
}

func (b *bench) change(kind, path, state string) {
	b.with(func() { b.synced = state })
	b.feed.Publish(control.Event{Kind: kind, Path: path})
}

// want lets some time pass, and checks the runs since the last call.
func (b *bench) want(after time.Duration, runs ...string) {
	b.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	var got []string
	if b.with(func() { got, b.runs = b.runs, nil }); !slices.Equal(got, runs) {
		b.t.Fatalf("it has run with %q, want %q", got, runs)
	}
}

func TestWhenAHookRuns(t *testing.T) {
	for name, steps := range map[string]func(*bench){
		"once for changes that come together": func(b *bench) {
			b.change("applied", "conf/a", "half")
			b.want(quietPeriod / 2)
			b.change("published", "conf/b", "whole")
			b.want(time.Minute, "whole")
		},
		"not for an equal state": func(b *bench) {
			b.change("applied", "conf/a", "first")
			b.want(time.Minute)
		},
		"not before a batch is whole": func(b *bench) {
			b.with(func() { b.arriving = true })
			b.change("applied", "conf/a", "half")
			b.want(2 * longestDelay)
			b.change("applied", "conf/b", "whole")
			b.with(func() { b.arriving = false })
			b.want(time.Minute, "whole")
		},
		"under constant changes": func(b *bench) {
			for range longestDelay/(quietPeriod/2) + 1 {
				b.change("applied", "conf/a", "busy")
				time.Sleep(quietPeriod / 2)
			}
			b.want(0, "busy")
		},
		"once more for changes during a run": func(b *bench) {
			b.with(func() { b.takes = 10 * time.Second })
			b.change("applied", "conf/a", "2")
			b.want(2*quietPeriod, "2")
			b.change("applied", "conf/a", "3")
			b.want(2 * quietPeriod)
			b.change("applied", "conf/a", "4")
			b.want(time.Minute, "4")
		},
		"after a start only if the state differs": func(b *bench) {
			b.stop()
			b.start()
			b.want(time.Minute)
			b.stop()
			b.change("applied", "conf/a", "while stopped")
			b.start()
			b.want(time.Minute, "while stopped")
		},
		"after a stop during a run": func(b *bench) {
			b.with(func() { b.takes = time.Hour })
			b.change("applied", "conf/a", "2")
			b.want(time.Minute, "2")
			b.stop()
			b.change("applied", "conf/a", "first")
			b.start()
			b.want(time.Minute, "first")
		},
		"again only with another command": func(b *bench) {
			b.add("reload")
			b.want(time.Minute)
			b.with(func() { b.takes = time.Hour })
			b.add("restart")
			b.want(time.Minute, "first")
			b.add("reload")
			b.want(time.Minute, "first")
		},
		"not after its removal": func(b *bench) {
			if err := errors.Join(Remove(b.state, "web"), b.set.Reload(b.t.Context())); err != nil {
				b.t.Fatal(err)
			}
			b.change("applied", "conf/a", "2")
			b.want(time.Minute)
		},
		"until it succeeds": func(b *bench) {
			b.with(func() { b.fails = errors.New("code 1") })
			b.change("applied", "conf/a", "2")
			b.want(4*firstRetry, "2", "2", "2")
			if got := b.set.Status()[0]; got.Error != "code 1" || got.Output != "its output" {
				b.t.Errorf("status: got %+v, want the failure and its output", got)
			}
			b.with(func() { b.fails = nil })
			b.want(time.Hour, "2")
			if got := b.set.Status()[0]; got.Error != "" {
				b.t.Errorf("status: got %+v, want no failure", got)
			}
		},
	} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { steps(newBench(t)) }) })
	}
}

func TestWhichEventsFireATrigger(t *testing.T) {
	for _, row := range []struct {
		event control.Event
		want  bool
	}{
		{control.Event{Kind: "applied", Path: "site/conf/a"}, true},
		{control.Event{Kind: "applied", Path: "site"}, true},
		{control.Event{Kind: "applied", Path: "elsewhere", From: "site/conf/b"}, true},
		{control.Event{Kind: control.EventLost}, true},
		{control.Event{Kind: "applied", Path: "site/config"}, false},
		{control.Event{Kind: "published", Path: "site/conf/a"}, false},
		{control.Event{Kind: control.EventPeerUp}, false},
	} {
		trigger := NewTrigger("site/conf", false)
		if _ = trigger.Note(row.event); (len(trigger.fired) > 0) != row.want {
			t.Errorf("%+v: got %v, want %v", row.event, !row.want, row.want)
		}
	}
}

func TestOutputIsBounded(t *testing.T) {
	f, err := os.Create(outputFile(t.TempDir(), "web"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	f.WriteString(strings.Repeat("x", 10*maxOutput) + "end")
	if out := tail(f); len(out) != maxOutput || !strings.HasSuffix(out, "end") {
		t.Errorf("got %d bytes, want the last %d", len(out), maxOutput)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add([]byte(`[{"name":"web","path":"conf","command":["true"],"timeout_seconds":60}]`))
	f.Add([]byte(`[{"name":"../web","command":[]}]`))
	f.Fuzz(func(t *testing.T, text []byte) {
		all, _ := decode(text)
		for _, h := range all {
			if len(h.Command) == 0 || strings.ContainsAny(h.Name, `/\.`) {
				t.Errorf("accepted %#v", h)
			}
		}
	})
}

func TestLogOfAProgramLeftRunningIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		path := outputFile(b.state, "web")
		out, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer out.Close()
		for range 2 {
			out.WriteString(strings.Repeat("x", 2*service.LogSize) + "end")
			b.want(2 * trimInterval)
			out.WriteString("next")
			now, _ := os.ReadFile(path)
			old, _ := os.ReadFile(path + ".old")
			if string(now) != "next" || len(old) != service.LogSize || !strings.HasSuffix(string(old), "end") {
				t.Fatalf("the log has %d bytes and the old one %d, want 4 and the last %d", len(now), len(old), service.LogSize)
			}
		}
	})
}
