// Package loop is the event loop of a replica: one goroutine that owns the replica's state and runs functions on it,
// one at a time.
//
// Other goroutines never touch that state. They hand a function to the loop with Post or Do, or wait for a condition
// with Await. Slow work runs in workers, which are started with Go and post their results back.
package loop

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// ErrStopped is returned to callers that wait for a loop that has ended.
var ErrStopped = errors.New("stopped: it is unsafe to change the folder")

// PollInterval is how often the loop checks a condition that does not hold yet.
const PollInterval = 5 * time.Millisecond

// A Loop is a queue of functions, a timer and a group of workers. WakeIn and CheckConditions may only be called on the
// loop's goroutine, or before Run. Post, Do and Await must not be called there: the loop would wait for itself.
type Loop struct {
	ctx     context.Context
	calls   chan func()   // run by the loop, in order
	urgent  chan func()   // run before those
	bulk    chan struct{} // has a token while a function of PostBulk is queued or runs
	ended   chan struct{} // closed by End
	endOnce sync.Once
	workers sync.WaitGroup

	timer      *time.Timer
	due        time.Time // when timer fires; zero: never
	conditions []*condition
	step       func(work func())
}

// New returns a loop that runs until ctx ends.
func New(ctx context.Context) *Loop {
	return &Loop{
		ctx: ctx, calls: make(chan func(), 256), urgent: make(chan func()), ended: make(chan struct{}), timer: time.NewTimer(time.Hour),
		bulk: make(chan struct{}, 1), step: func(work func()) { work() },
	}
}

// Wrap makes Run pass each posted function, event and turn to step, which must call it. Call Wrap before Run.
func (l *Loop) Wrap(step func(work func())) { l.step = step }

// Context returns the context that ends the loop.
func (l *Loop) Context() context.Context { return l.ctx }

// Run runs l until its context ends. It runs the posted functions, and passes each event to handle. After each group of
// these, and when the timer fires, it calls turn.
func Run[E any](l *Loop, events <-chan E, handle func(E), turn func(now time.Time)) {
	defer l.timer.Stop()
	for {
		select {
		case <-l.ctx.Done():
			return
		case f := <-l.calls:
			l.step(f)
		case f := <-l.urgent:
			l.step(f)
		case e := <-events:
			l.step(func() { handle(e) })
		case <-l.timer.C:
			l.due = time.Time{}
		}
		l.runUrgent()
		runReady(l, events, handle)
		l.runUrgent()
		l.step(func() { turn(time.Now()) })
	}
}

// runUrgent runs the calls of DoFirst that wait.
func (l *Loop) runUrgent() {
	for {
		select {
		case f := <-l.urgent:
			l.step(f)
		default:
			return
		}
	}
}

// runReady handles further calls and events that are ready, for a few milliseconds at most, so that they share a turn.
func runReady[E any](l *Loop, events <-chan E, handle func(E)) {
	for end := time.Now().Add(3 * time.Millisecond); time.Now().Before(end); {
		select {
		case f := <-l.calls:
			l.step(f)
		case e, open := <-events:
			if !open {
				return
			}
			l.step(func() { handle(e) })
		default:
			return
		}
	}
}

// End releases all callers that wait for the loop, now and later. Call it when Run has returned or will not be called.
func (l *Loop) End() { l.endOnce.Do(func() { close(l.ended) }) }

// Ended returns a channel that End closes.
func (l *Loop) Ended() <-chan struct{} { return l.ended }

// WakeIn makes the loop take a turn after d at the latest.
func (l *Loop) WakeIn(d time.Duration) {
	due := time.Now().Add(d)
	if l.due.IsZero() || due.Before(l.due) {
		l.due = due
		l.timer.Reset(d)
	}
}

// Go runs f in a worker goroutine, for which Drain waits.
func (l *Loop) Go(f func()) { l.workers.Go(f) }

// Drain waits for all workers after the loop has ended, and drops the calls that they still post.
func (l *Loop) Drain() {
	done := make(chan struct{})
	go func() {
		l.workers.Wait()
		close(done)
	}()
	for {
		select {
		case <-l.calls:
		case <-done:
			return
		}
	}
}

// Post queues f for the loop. It blocks while the queue is full. If the loop has ended, f is dropped.
func (l *Loop) Post(f func()) {
	select {
	case l.calls <- f:
	case <-l.ended:
	}
}

// PostBulk is Post for a function that takes milliseconds. It waits until the last such function has run, so that other
// work waits for one of them at most.
func (l *Loop) PostBulk(f func()) {
	select {
	case l.bulk <- struct{}{}:
		l.Post(func() {
			f()
			<-l.bulk
		})
	case <-l.ended:
	}
}

// TryPost queues f for the loop unless the queue is full, and reports whether it did.
func (l *Loop) TryPost(f func()) bool {
	select {
	case l.calls <- f:
		return true
	default:
		return false
	}
}

// Do runs f on the loop and waits for it. Once f is queued, the end of ctx no longer ends the wait.
func (l *Loop) Do(ctx context.Context, f func()) error { return l.do(ctx, l.calls, f) }

// DoFirst is Do for a user who waits. It overtakes the queued functions, such as the results of bulk work.
func (l *Loop) DoFirst(ctx context.Context, f func()) error { return l.do(ctx, l.urgent, f) }

func (l *Loop) do(ctx context.Context, queue chan<- func(), f func()) error {
	done := make(chan struct{})
	call := func() { defer close(done); f() }
	select {
	case queue <- call:
	case <-l.ended:
		return ErrStopped
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	select {
	case <-done:
		return nil
	case <-l.ended:
		return ErrStopped
	}
}

// Try is Do for a function that can fail. It returns that function's error, or why it did not run.
func (l *Loop) Try(ctx context.Context, f func() error) (err error) {
	stopped := l.Do(ctx, func() { err = f() })
	return errors.Join(stopped, err)
}

// Call is Try for a function that also returns a value.
func Call[T any](ctx context.Context, l *Loop, f func() (T, error)) (v T, err error) {
	stopped := l.Do(ctx, func() { v, err = f() })
	return v, errors.Join(stopped, err)
}

// A condition is what a goroutine waits for in Await.
type condition struct {
	holds func() bool
	every time.Duration
	met   chan struct{} // closed when it holds
}

// Await returns when cond holds. CheckConditions calls cond on the loop.
func (l *Loop) Await(ctx context.Context, cond func() bool) error {
	return l.AwaitEvery(ctx, PollInterval, cond)
}

// AwaitEvery is Await for a wait that may be long. An otherwise idle loop checks cond at the given interval.
func (l *Loop) AwaitEvery(ctx context.Context, every time.Duration, cond func() bool) error {
	return l.await(ctx, l.calls, every, cond)
}

// AwaitFirst is Await for a user who waits: cond is checked before the queued functions have run.
func (l *Loop) AwaitFirst(ctx context.Context, cond func() bool) error {
	return l.await(ctx, l.urgent, PollInterval, cond)
}

func (l *Loop) await(ctx context.Context, queue chan<- func(), every time.Duration, cond func() bool) error {
	c := &condition{cond, every, make(chan struct{})}
	if err := l.do(ctx, queue, func() { l.conditions = append(l.conditions, c) }); err != nil {
		return err
	}
	select {
	case <-c.met:
		return nil
	case <-l.ended:
		return ErrStopped
	case <-ctx.Done():
		_ = l.Do(context.WithoutCancel(ctx), func() {
			l.conditions = slices.DeleteFunc(l.conditions, func(o *condition) bool { return o == c })
		})
		return context.Cause(ctx)
	}
}

// CheckConditions releases the goroutines in Await whose conditions hold. Each turn must call it.
func (l *Loop) CheckConditions() {
	l.conditions = slices.DeleteFunc(l.conditions, func(c *condition) bool {
		if !c.holds() {
			l.WakeIn(c.every) // a condition may come true by time alone
			return false
		}
		close(c.met)
		return true
	})
}
