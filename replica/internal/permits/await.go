package permits

import (
	"context"
	"time"

	"resonate/locking"
	"resonate/replica/internal/loop"
)

// A caller is a goroutine in Await. Its permit covers no change, delays no other request, and is never repeated.
type caller struct {
	keep  func(*locking.Grant)
	judge func(blocker *locking.Claim, absent bool) error
	done  chan error
}

// Await asks for the lock of scopes, and returns nil when the lock table has answered. The loop passes a grant to keep,
// which must end its uses later. Until then it calls judge with what the request waits for, and whether that is a node
// which has gone away. An error of judge or the end of ctx cancels the request. Any goroutine but the loop may call it.
func (pm *Manager) Await(ctx context.Context, scopes []locking.Scope, keep func(*locking.Grant), judge func(*locking.Claim, bool) error) error {
	p := &permit{scopes: scopes, caller: &caller{keep, judge, make(chan error, 1)}}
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

// tendCaller asks a caller whether it continues to wait.
func (pm *Manager) tendCaller(p *permit, now time.Time) {
	if pm.o.Loop.WakeIn(absentStep); p.queued || now.Sub(p.since) >= absentStep {
		pm.giveUp(p, p.caller.judge(p.blocker, pm.awaitsAbsentNode(p, now)))
	}
}

// giveUp ends a caller's wait with err, unless that is nil. If the answer is on its way, the caller gets that instead.
func (pm *Manager) giveUp(p *permit, err error) {
	if err != nil && pm.Locks.Cancel(p.id) {
		pm.drop(p)
		p.caller.done <- err
	}
}
