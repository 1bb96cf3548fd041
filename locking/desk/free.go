package desk

import (
	"context"

	"resonate/locking"
)

// Free is like Unlock, but waits until the table has no claim for the request. If the claim had already ended, it
// returns Freed or Over, and otherwise NoReason. If no answer arrives in time, the error is ErrNoLeader, and the claim
// is ended once a leader is reachable.
func (d *Desk) Free(ctx context.Context, id locking.RequestID, scopes []locking.Scope) (locking.Reason, error) {
	ctx, cancel := context.WithTimeout(ctx, maxProposing)
	defer cancel()
	over := make(chan locking.Reason, 1)
	d.mu.Lock()
	d.ends[id] = append(d.ends[id], over)
	d.mu.Unlock()
	if err := d.Unlock(id, scopes); err != nil {
		return locking.NoReason, err
	}
	select {
	case fate := <-over:
		return fate, nil
	case <-d.ctx.Done():
		return locking.NoReason, ErrEnded
	case <-ctx.Done():
		return locking.NoReason, ErrNoLeader
	}
}

// freed notifies the callers of Free that a claim has left the table.
func (d *Desk) freed(e locking.Event) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, over := range d.ends[e.Request] {
		over <- e.Result.Reason
	}
	delete(d.ends, e.Request)
}
