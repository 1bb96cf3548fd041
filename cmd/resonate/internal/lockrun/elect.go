package lockrun

import (
	"context"
	"errors"
	"strings"
	"time"

	"resonate/internal/control"
	"resonate/internal/ui/display"
	"resonate/pkg/timers"
)

// electWait limits one lock request. The pause between failed requests grows from electPause to electMaxPause.
const (
	ElectWait     = 10 * time.Minute
	electPause    = 200 * time.Millisecond
	electMaxPause = 10 * time.Second
)

// Elect runs the command whenever this machine holds the lock, until the command exits by itself.
func (g *Guard) Elect(ctx context.Context, q control.LockRequest) error {
	if err := q.Check(); err != nil {
		return err
	}
	for {
		held, err := awaitTurn(ctx, g, q)
		if err != nil {
			return Explain(q.Resource, err)
		}
		end, err := g.run(ctx, held)
		if err != nil {
			return errors.Join(err, g.release(held))
		}
		if end.lost == nil {
			if err := g.release(held); err != nil {
				g.warnf("%v", err) // the command has finished, so losing the lock now changes nothing
			}
			return end.error(q.Resource)
		}
		g.warnf("%v", end.lostError(q.Resource))
		if ctx.Err() != nil {
			return end.error(q.Resource)
		}
	}
}

// awaitTurn waits until this machine holds the lock. It prints each new error once and retries, so that a standby
// survives a restart of its daemon. Only an invalid request is final.
func awaitTurn(ctx context.Context, g *Guard, q control.LockRequest) (held heldLock, err error) {
	reported := ""
	var pause timers.Backoff
	for {
		begin := time.Now()
		held, err = g.acquire(ctx, q)
		switch {
		case err == nil || ctx.Err() != nil || errors.Is(err, control.ErrBadArgument):
			return held, err
		case errors.Is(err, control.ErrHeldElsewhere) && time.Since(begin) >= ElectWait:
			pause.Reset() // we have waited
			continue
		}
		if text := err.Error(); text != reported {
			reported = text
			g.warnf("%s: waiting: %v", display.Resource(q.Resource), err)
		}
		if timers.Sleep(ctx, pause.Next(electPause, electMaxPause)) != nil {
			return held, ctx.Err()
		}
	}
}

// Once runs the command unless another machine holds the lock. After a success, the lock stays held until length has
// passed since the start.
func (g *Guard) Once(ctx context.Context, q control.LockRequest, length time.Duration) error {
	if err := g.releaseOutdated(ctx, q.Resource); err != nil {
		return Explain(q.Resource, err)
	}
	q.Why = oncePrefix + length.String() + ": " + q.Why
	held, err := g.acquire(ctx, q)
	if errors.Is(err, control.ErrHeldElsewhere) {
		return nil
	}
	if err != nil {
		return Explain(q.Resource, err)
	}
	start := time.Now()
	end, err := g.run(ctx, held)
	switch left := length - elapsed(start, time.Now()); {
	case err != nil:
		return errors.Join(err, g.release(held))
	case end.lost != nil:
	case end.code == 0 && left >= control.MinTTL:
		end.lost = g.keepFor(held, left)
	default:
		end.lost = g.release(held)
	}
	return end.error(q.Resource)
}

// oncePrefix begins the Why of a lock of Once. The time for which the run counts follows it.
const oncePrefix = "runs once in "

// releaseOutdated releases the lock of a finished run that no longer counts. The lock service has no clock, so each new
// leader restarts its TTL, and the next run would be skipped. A run has finished once keepFor has changed the TTL.
func (g *Guard) releaseOutdated(ctx context.Context, r control.Resource) error {
	locks, _ := g.locker.Locks(ctx, r) // the request that follows reports what is wrong
	for _, l := range locks {
		rest, isOnce := strings.CutPrefix(l.Why, oncePrefix)
		text, _, _ := strings.Cut(rest, ":")
		length, err := time.ParseDuration(text)
		finished := l.State == "held" && l.TTLSeconds != 0 && l.TTLSeconds != TTL.Seconds()
		if !isOnce || err != nil || !finished || time.Since(l.Since) < length {
			continue
		}
		if err := g.locker.Unlock(ctx, l.ID); err != nil && !isLost(err) {
			return err
		}
	}
	return nil
}
