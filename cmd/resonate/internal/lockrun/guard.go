// Package lockrun is a part of the command line.
package lockrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"resonate/cmd/resonate/internal/child"
	"resonate/cmd/resonate/internal/display"
	"resonate/cmd/resonate/internal/failure"
	"resonate/cmd/resonate/internal/terminal"
	"resonate/control"
)

// keepTimeout bounds the last renewal of a lock that outlives us.
const keepTimeout = 30 * time.Second

// guard runs a command under a lock: it renews the lock while the command runs, and ends the command when the lock is lost.
type guard struct {
	terminal.Console
	locker  control.Locker
	program child.Program
	signals *child.Signals
}

// heldLock is a lock that we hold.
type heldLock struct {
	control.Lock
	ttl    time.Duration
	asked  time.Time // it is ours until ttl after this, whatever became of the answer
	commit bool      // with -rollback: the command has ended well, and is not undone
}

// New finds the program, before anything is locked for it, and takes the signals that are meant for it from now on.
func New(c terminal.Console, locker control.Locker, argv []string) (*guard, error) {
	p, err := child.Find(argv)
	if err != nil {
		return nil, err
	}
	p.Shared = terminal.Is(c.In) || child.InForeground() // as it is now: while we wait, we may go to the background, and the command with us
	return &guard{Console: c, locker: locker, program: p, signals: child.TakeSignals(p.Shared)}, nil
}

// Close gives the signals back.
func (g *guard) Close() { g.signals.Restore() }

// warnf writes a line to stderr.
func (g *guard) warnf(format string, args ...any) {
	fmt.Fprintf(g.Err, "resonate: "+format+"\n", args...)
}

// acquire locks. Where that has taken long the lock is renewed at once: its time is counted from before it was asked for.
func (g *guard) acquire(ctx context.Context, q control.LockRequest) (heldLock, error) {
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

// release unlocks, whatever has become of the context. What was changed under the lock is read and let out before, which takes long where it is large:
// so the lock is renewed until then, and only who does not answer that is not waited for. It fails if the lock was lost before, or not all could be
// let out; what else goes wrong is told, and mends itself.
func (g *guard) release(h heldLock) error {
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

// keepFor leaves the lock held for a time after we have ended.
func (g *guard) keepFor(h heldLock, left time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), keepTimeout)
	defer cancel()
	_, err := g.locker.Renew(ctx, h.ID, left)
	return g.finished(h, err)
}

// finished returns err if it says that the lock was lost, and else tells it.
func (g *guard) finished(h heldLock, err error) error {
	if err == nil || isLost(err) {
		return err
	}
	g.warnf("could not release %s; it expires after %v, and that time begins again if the locks get a new leader: %v", display.Resource(h.Resource), h.ttl, err)
	return nil
}

// isLost tells whether an error says that a lock is over.
func isLost(err error) bool {
	return errors.Is(err, control.ErrNotHeld) || errors.Is(err, control.ErrNotFound) || errors.Is(err, errNotRenewed)
}

// result is how a command under a lock has ended.
type result struct {
	code int
	lost error // the lock was lost before that, or could not be let go as it should
}

// lostError is the error for a lock that was lost.
func (e result) lostError(on control.Resource) error {
	if !isLost(e.lost) {
		return fmt.Errorf("lock %s: %w", display.Resource(on), e.lost)
	}
	return fmt.Errorf("lock %s: lost while the command ran, which was ended: %w", display.Resource(on), e.lost)
}

// error is how we end.
func (e result) error(on control.Resource) error {
	switch {
	case e.lost != nil:
		return failure.Exit{Code: child.ExitFailed, Err: e.lostError(on)}
	case e.code != 0:
		return failure.Exit{Code: e.code, Err: nil}
	}
	return nil
}

// run runs the command under the lock and returns how it ended; the lock is left as it is then. The error is that it could not be run.
// Signals to us go to the command: it decides whether to end.
func (g *guard) run(ctx context.Context, h heldLock) (result, error) {
	if ctx.Err() != nil { // before it had begun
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
			grace := time.NewTimer(h.grace())
			defer grace.Stop()
			kill = grace.C
		case <-kill:
			p.Kill()
		}
	}
	stop()
	if end.lost == nil {
		end.lost = <-lost // nil, unless it came in this moment
	}
	return end, nil
}

// grace is what a command gets to end by itself when its lock is lost: no longer than until somebody else can have it.
func (h heldLock) grace() time.Duration { return h.ttl / 3 }

// TTL is how long a lock that a command runs under outlives this program, where it is killed.
const TTL = 30 * time.Second

// Run takes the lock q, calls granted, runs the command, and releases the lock.
func Run(ctx context.Context, g *guard, q control.LockRequest, granted func(control.Lock)) error {
	on := q.Resource
	held, err := g.acquire(ctx, q)
	if err != nil {
		return Explain(on, err, time.Now())
	}
	granted(held.Lock)
	if q.Undo && !held.Undo {
		return errors.Join(errors.New("the daemon is older than this program, and cannot undo what a command did: start it anew"), g.release(held))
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
