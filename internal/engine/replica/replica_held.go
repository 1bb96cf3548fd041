package replica

import (
	"context"

	"resonate/internal/control"
	"resonate/internal/engine/state/loop"
)

// This file has the commands that list, approve and revert held changes. approvals.go explains holds.

// withHolds runs f on the loop. It first waits until the scan has found again the changes that the last run held for
// approval, so that f sees all of them.
func (r *Replica) withHolds(ctx context.Context, f func()) error {
	found := func() bool { return r.paths.count(onHoldBefore) == 0 || r.catalog.Scanned() && !r.review.Open() }
	if err := r.loop.AwaitEvery(ctx, loop.PollInterval, found); err != nil {
		return err
	}
	return r.loop.Do(ctx, f)
}

// Held implements control.Daemon.
func (r *Replica) Held(ctx context.Context) (out []control.Held, err error) {
	err = r.withHolds(ctx, func() { out = r.approvals.heldList() })
	return out, err
}

// Approve implements control.Daemon.
func (r *Replica) Approve(ctx context.Context, paths []string) (int, error) {
	var n int
	var refusal error
	if err := r.withHolds(ctx, func() { n, refusal = r.publisher.approve(paths) }); err != nil {
		return 0, err
	}
	return n, refusal
}

// Revert implements control.Daemon.
func (r *Replica) Revert(ctx context.Context, paths []string) (n int, err error) {
	err = r.withHolds(ctx, func() { n = r.approvals.revert(paths) })
	if err == nil && n > 0 && r.o.Reverted != nil {
		r.o.Reverted()
	}
	return n, err
}
