package selftest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"resonate/internal/control"
	"resonate/pkg/timers"
)

// 14 workers compete for 10 names, so that some always wait.
const (
	contestWorkers = 14
	contestNames   = 10
	// contestHold is how long a worker holds a lock: long enough to detect a second holder.
	contestHold = time.Millisecond
)

// Contest is the size of the contention test: its workers, names and granted locks.
type Contest struct {
	Workers int `json:"workers"`
	Names   int `json:"names"`
	Locks   int `json:"locks"`
}

// A prize is a name that workers contend for. Its holder registers itself here.
type prize struct {
	on control.Resource

	mu     sync.Mutex
	holder int           // the registered worker, or 0
	asked  time.Time     // when that worker requested the lock
	last   control.Token // the highest token so far
	left   time.Time     // when the last holder began to release it
	locks  int
	waits  []time.Duration // times from a release to the grant for a worker that was already waiting
}

// enter registers a worker that was granted the lock. It returns the violations, and the worker that is still
// registered. A worker that is registered for longer than its TTL was suspended, which is not a violation.
func (p *prize) enter(worker int, l taken) (broken Flags, other int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.holder != 0 && elapsed(p.asked, l.got) < lockTTL {
		broken |= TwoHolders
	}
	if l.Token.Compare(p.last) <= 0 {
		broken |= TokenFell
	} else {
		p.last = l.Token
	}
	if broken == 0 && !p.left.IsZero() && l.asked.Before(p.left) {
		p.waits = append(p.waits, l.got.Sub(p.left))
	}
	other, p.holder, p.asked = p.holder, worker, l.asked
	p.locks++
	return broken, other
}

// leave unregisters a worker that is about to release the lock, unless another has registered since.
func (p *prize) leave(worker int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.holder == worker {
		p.holder, p.left = 0, now
	}
}

// contest makes workers take locks at random, and checks that there are never two holders and that tokens increase. It
// also measures the time from the start of a release to the next grant.
func (t *Tester) contest(ctx context.Context, end time.Time) (Contest, Latency, error) {
	prizes := make([]*prize, contestNames)
	for i := range prizes {
		prizes[i] = &prize{on: t.lockName(fmt.Sprintf("contest/%d", i))}
	}
	err := t.together(ctx, contestWorkers, func(ctx context.Context, worker int) error {
		for time.Now().Before(end) {
			if err := t.compete(ctx, worker, prizes[rand.IntN(len(prizes))]); err != nil && !errors.Is(err, errSkipped) {
				return err
			}
		}
		return nil
	})
	c := Contest{Workers: contestWorkers, Names: contestNames}
	var waits []time.Duration
	for _, p := range prizes {
		c.Locks += p.locks
		waits = append(waits, p.waits...)
	}
	return c, latencyOf(waits), err
}

// compete takes a lock, holds it briefly, and releases it.
func (t *Tester) compete(ctx context.Context, worker int, p *prize) error {
	l, err := t.lock(ctx, t.request(p.on))
	if err != nil {
		return err
	}
	broken, other := p.enter(worker, l)
	switch {
	case broken&TwoHolders != 0:
		t.found(broken, "%s was granted to worker %d, token %v, while worker %d held it", p.on, worker, l.Token, other)
	case broken != 0:
		t.found(broken, "%s was granted with token %v, which is not higher than an earlier one", p.on, l.Token)
	}
	err = timers.Sleep(ctx, contestHold)
	p.leave(worker, time.Now())
	t.unlock(ctx, l)
	return err
}
