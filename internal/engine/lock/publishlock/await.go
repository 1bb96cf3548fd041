package publishlock

import (
	"context"
	"errors"
	"time"

	"resonate/internal/engine/state/loop"
	"resonate/locking"
	"resonate/locking/lockservice"
)

// This file lets another goroutine wait for a lock, as the mount does before a change. Its request shares the probing
// for absent nodes with those of request.go.

// A Request is what Await asks for. The loop calls its functions.
type Request struct {
	Scopes []locking.Scope
	Claim  *locking.Acquire // see lockservice.AskFor; nil: a delegation around Scopes
	// Keep receives the grant. The caller must later tell the lock service that it has finished with the scopes, or
	// release its shared claim.
	Keep func(locking.RequestID, *locking.Grant)
	// Judge is called repeatedly during the wait, with the blocking claim, if any, and whether the leader or the holder
	// is absent. An error cancels the request, and Await returns it.
	Judge func(blocker *locking.Claim, absent bool) error
}

// A caller is a goroutine that waits for a lock in Await. Its request is not for any local change, delays no other
// request, and is never retried.
type caller struct {
	Request
	done chan error
}

// Await asks for a lock, and returns when the lock table has answered, or ctx has ended. Of the table's refusals, only
// lockservice.ErrDeadlock is an error. Any goroutine but the loop may call it.
func (pm *Manager) Await(ctx context.Context, r Request) error {
	p := &lockRequest{scopes: r.Scopes, caller: &caller{r, make(chan error, 1)}}
	if err := pm.o.Loop.Try(ctx, func() error { return pm.send(p, time.Now()) }); err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { pm.o.Loop.Post(func() { pm.giveUp(p, context.Cause(ctx)) }) })()
	select {
	case err := <-p.caller.done:
		return err
	case <-pm.o.Loop.Ended():
		return loop.ErrStopped
	}
}

// answer passes the lock service's final answer to the goroutine in Await.
func (c *caller) answer(id locking.RequestID, a lockservice.RequestUpdate) {
	var err error
	if a.Grant != nil {
		c.Keep(id, a.Grant)
	} else if errors.Is(a.Err, lockservice.ErrDeadlock) {
		err = a.Err
	}
	c.done <- err
}

// LogBusy logs that a program in the mount has given up waiting for the claim b, which may be nil. It does not log the
// same claim twice in a row. Any goroutine may call it.
func (pm *Manager) LogBusy(path string, b *locking.Claim) {
	if b == nil || len(b.Scopes) == 0 {
		return
	}
	if last := pm.busy.Swap(b); last == nil || last.Request != b.Request {
		pm.o.Log.Info("a program in the mount cannot change a file that another machine has locked", "path", path, "cause", LockedBy(b))
	}
}

// checkCaller asks the goroutine that waits for p in Await whether it still wants to wait, and cancels the request if
// not.
func (pm *Manager) checkCaller(p *lockRequest, now time.Time) {
	if pm.o.Loop.WakeIn(absentStep); p.queued || now.Sub(p.since) >= absentStep {
		pm.giveUp(p, p.caller.Judge(p.blocker, pm.awaitsAbsentNode(p, now)))
	}
}

// giveUp cancels the request p and makes Await return err, unless err is nil. If the lock service's answer is on its
// way, Await returns that instead.
func (pm *Manager) giveUp(p *lockRequest, err error) {
	if err != nil && pm.Locks.Cancel(p.id) {
		pm.drop(p)
		p.caller.done <- err
	}
}
