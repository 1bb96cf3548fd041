// Package lockrun runs a command under a cluster lock, for "resonate lock", "elect" and "run-once". It renews the lock,
// and stops the command if the lock is lost.
package lockrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/internal/control"
	"resonate/internal/daemon/child"
	"resonate/internal/ui/display"
	"resonate/internal/ui/failure"
	"resonate/internal/ui/terminal"
	"resonate/pkg/sys/process"
)

// keepTimeout limits the final renewal of a lock that outlives this process.
const keepTimeout = 30 * time.Second

// A Guard runs a command under a lock.
type Guard struct {
	terminal.Console
	locker  control.Locker
	program child.Program
	signals *child.Signals
}

// heldLock is a granted lock.
type heldLock struct {
	control.Lock
	ttl    time.Duration
	asked  time.Time // the lock is valid until ttl after this time
	commit bool      // with -rollback: the command succeeded, and its changes stay
}

// With calls do with a Guard for the command argv. It looks the program up before anything is locked, and catches the
// signals that are meant for it until do returns.
func With(c terminal.Console, locker control.Locker, argv []string, do func(*Guard) error) error {
	p, err := child.Find(argv)
	if err != nil {
		return err
	}
	p.Shared = terminal.Is(c.In) || process.InForeground() // decided now: we may move to the background while we wait
	signals := child.TakeSignals(p.Shared)
	defer signals.Restore()
	return do(&Guard{Console: c, locker: locker, program: p, signals: signals})
}

// warnf writes a line to stderr.
func (g *Guard) warnf(format string, args ...any) {
	fmt.Fprintf(g.Err, "resonate: %s\n", display.Lines(fmt.Sprintf(format, args...)))
}

// acquire takes the lock. After a long wait it renews the lock at once, because the TTL counts from the request.
func (g *Guard) acquire(ctx context.Context, q control.LockRequest) (heldLock, error) {
	h := heldLock{ttl: q.TTL, asked: time.Now()}
	var err error
	if h.Lock, err = g.locker.Lock(ctx, q); err != nil {
		return h, err
	}
	if now := time.Now(); elapsed(h.asked, now) > h.ttl/4 {
		h.asked = now
		if _, err := g.locker.Renew(ctx, h.ID, h.ttl); err != nil {
			return h, errors.Join(err, g.release(h))
		}
	}
	return h, nil
}

// release unlocks, even if the context is cancelled. The daemon first reads and publishes the changes made under the
// lock, which can take long, so the lock is renewed meanwhile; release gives up only if renewals go unanswered. It
// fails if the lock was lost or some changes could not be published. Other errors are only printed, because the lock
// expires anyway.
func (g *Guard) release(h heldLock) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	kept := heldLock{Lock: h.Lock, ttl: min(h.ttl, TTL), asked: time.Now()}
	over := make(chan struct{})
	go func() {
		defer close(over)
		if errors.Is(renewLock(ctx, g.locker, kept, nil), errNotRenewed) {
			cancel()
		}
	}()
	var settled error
	if h.Undo {
		settled = g.locker.Settle(ctx, h.ID, h.commit)
	}
	err := g.locker.Unlock(ctx, h.ID)
	cancel()
	<-over
	if settled != nil || errors.Is(err, control.ErrTimeout) {
		return cmp.Or(settled, err)
	}
	return g.finished(h, err)
}

// keepFor leaves the lock held for the given time after this process exits.
func (g *Guard) keepFor(h heldLock, left time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), keepTimeout)
	defer cancel()
	_, err := g.locker.Renew(ctx, h.ID, left)
	return g.finished(h, err)
}

// finished returns err if the lock was lost, and prints any other error.
func (g *Guard) finished(h heldLock, err error) error {
	if err == nil || isLost(err) {
		return err
	}
	g.warnf("could not release %s; it expires after %v, or later if the lock service gets a new leader: %v", display.Resource(h.Resource), h.ttl, err)
	return nil
}

// isLost reports whether err means that the lock is no longer held.
func isLost(err error) bool {
	return errors.Is(err, control.ErrNotHeld) || errors.Is(err, control.ErrNotFound) || errors.Is(err, errNotRenewed)
}

// result is the outcome of a command that ran under a lock.
type result struct {
	code int
	lost error // the lock was lost, or could not be released
}

// lostError describes a lock that was lost, or could not be released.
func (e result) lostError(on control.Resource) error {
	if !isLost(e.lost) {
		return fmt.Errorf("lock %s: %w", display.Resource(on), e.lost)
	}
	return fmt.Errorf("lock %s: the lock was lost, so the command was stopped: %w", display.Resource(on), e.lost)
}

// error returns the error that sets our exit code, or nil.
func (e result) error(on control.Resource) error {
	switch {
	case e.lost != nil:
		return failure.Exit{Code: child.ExitFailed, Err: e.lostError(on)}
	case e.code != 0:
		return failure.Exit{Code: e.code, Err: nil}
	}
	return nil
}

// run runs the command and returns its result, without releasing the lock. An error means that the command could not
// start. Signals are forwarded, and the command decides whether to exit.
func (g *Guard) run(ctx context.Context, h heldLock) (result, error) {
	if ctx.Err() != nil { // cancelled before the start
		return result{}, fmt.Errorf("run %s: %w", display.Name(g.program.Name), ctx.Err())
	}
	p, err := g.program.Start(g.Console, "RESONATE_LOCK_TOKEN="+h.Token.String(), "RESONATE_LOCK_ID="+h.ID)
	if err != nil {
		return result{}, err
	}
	keeping, stop := context.WithCancel(context.Background())
	lost := make(chan error, 1)
	go func() { lost <- keepLock(keeping, g.locker, h) }()
	var end result
	var kill <-chan time.Time
	for running, over := true, lost; running; {
		select {
		case end.code = <-p.Exited:
			running = false
		case s := <-g.signals.C:
			p.Signal(s)
		case end.lost = <-over:
			over = nil
			p.Terminate()
			kill = time.After(h.grace())
		case <-kill:
			p.Kill()
		}
	}
	stop()
	if end.lost == nil {
		end.lost = <-lost // nil, unless the lock was lost just now
	}
	return end, nil
}

// grace is how long a command may take to exit after its lock is lost. It ends before another node can get the lock.
func (h heldLock) grace() time.Duration { return h.ttl / 3 }

// TTL is how long the lock of a command stays held if this process is killed.
const TTL = 30 * time.Second

// Run takes the lock q, calls granted, runs the command, and releases the lock.
func (g *Guard) Run(ctx context.Context, q control.LockRequest, granted func(control.Lock)) error {
	on := q.Resource
	held, err := g.acquire(ctx, q)
	if err != nil {
		return Explain(on, err)
	}
	granted(held.Lock)
	if q.Undo && !held.Undo {
		return errors.Join(errors.New("the daemon is older than this program, and does not support -rollback: restart it"), g.release(held))
	}
	end, err := g.run(ctx, held)
	if err != nil {
		return errors.Join(err, g.release(held))
	}
	if q.Undo {
		return g.commitOrUndo(held, end, on)
	}
	if end.lost == nil {
		end.lost = g.release(held)
	}
	return end.error(on)
}

// commitOrUndo releases the lock of a command that ran with -rollback. Its changes stay if it succeeded, and are undone
// otherwise.
func (g *Guard) commitOrUndo(h heldLock, end result, on control.Resource) error {
	h.commit = end.lost == nil && end.code == 0
	err := g.release(h)
	if isLost(err) && end.lost == nil {
		end.lost, h.commit = err, false
	}
	switch {
	case h.commit && err != nil:
		end.lost = fmt.Errorf("cannot confirm that the command's changes were kept; if not, all of them are undone: %w", err)
	case h.commit:
	case err == nil || isLost(err):
		g.warnf("rolled back %s; the command's files are in the history: %s", display.Name(on.Path), display.HistoryCommand(cmp.Or(on.Path, ".")))
	default:
		end.lost = fmt.Errorf("roll back the command's changes: %w", err)
	}
	return end.error(on)
}
