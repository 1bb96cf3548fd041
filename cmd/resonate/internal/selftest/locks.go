package selftest

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/control"
	"resonate/pkg/timers"
)

const (
	// lockTTL is the TTL of the tester's locks. Locks left by a killed tester expire after it.
	lockTTL = 30 * time.Second
	// lockTimeout is how long to wait for a lock. Nobody holds one for more than a few milliseconds.
	lockTimeout = 30 * time.Second
	// unlockTimeout is the timeout for releasing a lock.
	unlockTimeout = 10 * time.Second
	// afterFailure is the pause after a failed call.
	afterFailure = 100 * time.Millisecond
	gonePoll     = 50 * time.Millisecond

	// cachedBatch is how many times a file's lock is taken in one call, and mostCached is the limit in total.
	cachedBatch = 1000
	mostCached  = 100_000

	// rateClients is the number of concurrent clients in the throughput test. Each locks its own name.
	rateClients = 64
)

// Rate is the result of the throughput test, in which concurrent clients each lock and release their own name.
type Rate struct {
	Clients   int     `json:"clients"`
	Locks     int     `json:"locks"`
	PerSecond float64 `json:"per_second"`
}

// lockName returns a lock name that is unique to this run.
func (t *Tester) lockName(name string) control.Resource {
	return control.Resource{Name: strings.TrimPrefix(t.name, ".") + "/" + name}
}

// request returns a request for a name. The lock is bound to no session, so that only its TTL may end it early.
func (t *Tester) request(on control.Resource) control.LockRequest {
	return control.LockRequest{Resource: on, TTL: lockTTL, Wait: lockTimeout, Owner: t.c.Owner, Why: "resonate selftest"}
}

// A taken is a held lock. It was granted at some time between asked and got.
type taken struct {
	control.Lock
	asked, got time.Time
}

// errSkipped means that a call failed and was recorded as a finding. Later calls may succeed.
var errSkipped = errors.New("a call failed")

// lock takes a lock. Any error other than errSkipped ends the run.
func (t *Tester) lock(ctx context.Context, q control.LockRequest) (taken, error) {
	l := taken{asked: time.Now()}
	var err error
	l.Lock, err = t.c.Locker.Lock(ctx, q)
	l.got = time.Now()
	switch {
	case err == nil:
		return l, nil
	case ctx.Err() != nil:
		return l, context.Cause(ctx)
	case errors.Is(err, control.ErrNoDaemon):
		return l, err
	case errors.Is(err, control.ErrHeldElsewhere):
		t.found(Starved, "%s was not granted within %v: %v", q.Resource, l.got.Sub(l.asked).Round(time.Millisecond), err)
	default:
		t.found(Hindered, "lock %s: %v", q.Resource, err)
	}
	if err := timers.Sleep(ctx, afterFailure); err != nil {
		return l, err
	}
	return l, errSkipped
}

// unlock releases a lock, even if ctx has ended. A lost lock or any other failure is a finding.
func (t *Tester) unlock(ctx context.Context, l taken) {
	within, cancel := context.WithTimeout(context.WithoutCancel(ctx), unlockTimeout)
	defer cancel()
	err := t.c.Locker.Unlock(within, l.ID)
	lost := errors.Is(err, control.ErrNotHeld) || errors.Is(err, control.ErrNotFound)
	switch now := time.Now(); {
	case err == nil:
	case lost && elapsed(l.asked, now) < lockTTL:
		t.found(LockLost, "%s was lost %v after it was granted: %v", l.Resource, now.Sub(l.got).Round(time.Millisecond), err)
	default:
		t.found(Hindered, "unlock %s: %v", l.Resource, err)
	}
}

// elapsed returns the time from a to b by whichever clock advanced more. Go's monotonic clock stops during suspend, and
// the wall clock may be set back.
func elapsed(a, b time.Time) time.Duration { return max(b.Sub(a), b.Round(0).Sub(a.Round(0))) }

// uncached measures how long it takes to lock a name that was never locked before.
func (t *Tester) uncached(ctx context.Context, end time.Time) (Latency, error) {
	var took []time.Duration
	for i := 0; i == 0 || time.Now().Before(end); i++ {
		l, err := t.lock(ctx, t.request(t.lockName(fmt.Sprintf("uncached/%d", i))))
		switch {
		case errors.Is(err, errSkipped):
			continue
		case err != nil:
			return Latency{}, err
		}
		took = append(took, l.got.Sub(l.asked))
		t.unlock(ctx, l)
	}
	return latencyOf(took), nil
}

// cachedTries is how often a file is edited to get a delegation for it. Another node may recall that in between.
const cachedTries = 5

// cached measures, inside the daemon, how long it takes to lock a just-edited file under this node's delegation, which
// needs no message. There is no result if changes are published without locks.
func (t *Tester) cached(ctx context.Context, end time.Time) (Latency, error) {
	name := fileName(0)
	var took []time.Duration
	for range cachedTries {
		if _, err := t.edit(name, true); err != nil {
			return Latency{}, fmt.Errorf("edit a test file: %w", err)
		}
		if arrived, err := t.arrives(ctx, name); err != nil || !arrived {
			return Latency{}, err
		}
		for len(took) == 0 || time.Now().Before(end) && len(took) < mostCached {
			more, err := t.c.Locker.Cached(ctx, t.path(name), cachedBatch)
			if err != nil && ctx.Err() == nil && !errors.Is(err, control.ErrNoDaemon) {
				t.found(Hindered, "list the cached locks: %v", err)
				return latencyOf(took), nil
			}
			if err != nil {
				return Latency{}, err
			}
			if took = append(took, more...); len(more) == 0 {
				break
			}
		}
		if len(took) > 0 {
			break
		}
	}
	return latencyOf(took), nil
}

// rate measures how many locks can be taken and released.
func (t *Tester) rate(ctx context.Context, end time.Time) (Rate, error) {
	var locks atomic.Int64
	begun := time.Now()
	err := t.together(ctx, rateClients, func(ctx context.Context, client int) error {
		q := t.request(t.lockName(fmt.Sprintf("rate/%d", client)))
		for time.Now().Before(end) {
			l, err := t.lock(ctx, q)
			switch {
			case errors.Is(err, errSkipped):
				continue
			case err != nil:
				return err
			}
			t.unlock(ctx, l)
			locks.Add(1)
		}
		return nil
	})
	n := int(locks.Load())
	return Rate{Clients: rateClients, Locks: n, PerSecond: float64(n) / time.Since(begun).Seconds()}, err
}

// together runs n workers, numbered from 1, and waits for all. The first error cancels the others, and is returned.
func (t *Tester) together(ctx context.Context, n int, work func(ctx context.Context, worker int) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var workers sync.WaitGroup
	for worker := range n {
		workers.Go(func() {
			if err := work(ctx, worker+1); err != nil {
				cancel(err)
			}
		})
	}
	workers.Wait()
	return context.Cause(ctx)
}

// releaseAll releases this run's remaining locks, and waits until none is held or queued. Locks remain after an
// interrupted run: the daemon soon withdraws an abandoned request, but one may have been granted with nobody left to
// receive the answer.
func (t *Tester) releaseAll(ctx context.Context) error {
	prefix := t.lockName("").Name
	for {
		list, err := t.c.Locker.Locks(ctx, control.Resource{})
		if err != nil {
			return err
		}
		left := ""
		for _, l := range list {
			if !strings.HasPrefix(l.Resource.Name, prefix) {
				continue
			}
			left = l.Resource.Name
			if l.State == "held" {
				_ = t.c.Locker.Unlock(ctx, l.ID) // the next iteration checks the result
			}
		}
		if left == "" {
			return nil
		}
		if err := timers.Sleep(ctx, gonePoll); err != nil {
			return fmt.Errorf("%s is still there", left)
		}
	}
}
