package lockrun

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"resonate/internal/control"
	"resonate/internal/control/locktest"
)

// renewals is a Locker that answers renewals, and never reports the end of a lock.
type renewals struct {
	control.Locker
	answer func(ctx context.Context) error
	times  []time.Duration // since the start
	start  time.Time
}

func (r *renewals) Renew(ctx context.Context, _ string, _ time.Duration) (control.Lock, error) {
	r.times = append(r.times, time.Since(r.start))
	return control.Lock{}, r.answer(ctx)
}

func (r *renewals) Watch(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

// keep keeps a lock of 30 s against r for a time, and returns when it ended, and how.
func keep(t *testing.T, r *renewals, until time.Duration) (after time.Duration, end error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), until)
	defer cancel()
	r.start = time.Now()
	end = keepLock(ctx, r, heldLock{ttl: 30 * time.Second, asked: r.start})
	return time.Since(r.start), end
}

// A lock is renewed after each third of its TTL. Failed renewals are retried while the command still has time to exit.
func TestLockIsKept(t *testing.T) {
	t.Run("renewed", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &renewals{answer: func(context.Context) error { return nil }}
			if after, end := keep(t, r, time.Hour); end != nil || after != time.Hour {
				t.Errorf("got %v after %v, want nil after an hour", end, after)
			}
			if n := len(r.times); n < 350 || n > 361 || r.times[0] != 10*time.Second {
				t.Errorf("renewed %d times, first after %v; want each 10 s", n, r.times[0])
			}
		})
	})
	t.Run("no answer", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &renewals{answer: func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }}
			if after, end := keep(t, r, time.Hour); !errors.Is(end, errNotRenewed) || !isLost(end) || after != 20*time.Second {
				t.Errorf("got %v after %v, want %v after 20 s", end, after, errNotRenewed)
			}
		})
	})
	t.Run("a while without a leader", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &renewals{}
			r.answer = func(context.Context) error {
				if since := time.Since(r.start); since > 8*time.Second && since < 18*time.Second {
					return control.ErrNoMajority
				}
				return nil
			}
			if _, end := keep(t, r, time.Minute); end != nil {
				t.Errorf("got %v, want nil", end)
			}
			if n := len(r.times); n < 7 || n > 12 {
				t.Errorf("tried %d times in a minute, want 2 s apart while it failed, and else 10 s: %v", n, r.times)
			}
		})
	})
	t.Run("lost", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &renewals{answer: func(context.Context) error { return control.ErrNotHeld }}
			if after, end := keep(t, r, time.Hour); !errors.Is(end, control.ErrNotHeld) || after != 10*time.Second {
				t.Errorf("got %v after %v, want %v after 10 s", end, after, control.ErrNotHeld)
			}
		})
	})
}

// slowUnlock is a Locker that takes a time to unlock.
type slowUnlock struct {
	renewals
	takes time.Duration
	err   error
}

func (s *slowUnlock) Unlock(ctx context.Context, _ string) error {
	select {
	case <-time.After(s.takes):
		return s.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// A lock is renewed while it is being released, unless the daemon stops answering.
func TestLockIsKeptUntilLetGo(t *testing.T) {
	late := fmt.Errorf("not all is let out: %w", control.ErrTimeout)
	answers := func(context.Context) error { return nil }
	silent := func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
	for _, row := range []struct {
		name       string
		takes      time.Duration
		err        error
		renews     func(context.Context) error
		want       error
		after      time.Duration
		leastTimes int // that it is renewed
	}{
		{"a long read", 10 * time.Minute, nil, answers, nil, 10 * time.Minute, 50},
		{"not all let out", time.Minute, late, answers, late, time.Minute, 5},
		{"no answer", time.Hour, nil, silent, nil, 20 * time.Second, 1},
	} {
		t.Run(row.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				s := &slowUnlock{renewals{answer: row.renews, start: begun}, row.takes, row.err}
				g := &Guard{Err: new(bytes.Buffer), locker: s}
				err := g.release(heldLock{ttl: time.Hour, asked: begun.Add(-time.Minute)})
				if took := time.Since(begun); !errors.Is(err, row.want) || took != row.after || len(s.times) < row.leastTimes {
					t.Errorf("got %v after %v, renewed %d times; want %v after %v, %d times", err, took, len(s.times), row.want, row.after, row.leastTimes)
				}
				if err == nil {
					return
				}
				if end := (result{lost: err}).error(control.Resource{Path: "f"}); strings.Contains(end.Error(), "lost") {
					t.Errorf("it is said to be lost: %v", end)
				}
			})
		})
	}
}

// A lock that somebody ends is lost at once, not at the next renewal.
func TestLockIsWatched(t *testing.T) {
	table := locktest.New("nas")
	l, err := table.Lock(t.Context(), control.LockRequest{Resource: control.Resource{Name: "x"}, TTL: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	end := make(chan error, 1)
	go func() { end <- keepLock(t.Context(), table, heldLock{Lock: l, ttl: time.Hour, asked: time.Now()}) }()
	if _, err := table.Force(t.Context(), l.Resource, "a test"); err != nil {
		t.Fatal(err)
	}
	select {
	case err := <-end:
		if !errors.Is(err, control.ErrNotHeld) {
			t.Errorf("got %v, want %v", err, control.ErrNotHeld)
		}
	case <-time.After(20 * time.Second):
		t.Fatal("it is kept, though it is over")
	}
}
