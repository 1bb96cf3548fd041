package mountlock

import (
	"context"
	"errors"
	"time"

	"resonate/locking"
	"resonate/merkle"
	"resonate/replica/internal/barriers"
)

// This file asks the lock table for the lock of a Hold, and decides how long to wait for it.

// errUnlocked ends the wait of a hold that continues without its lock.
var errUnlocked = errors.New("the lock is not needed")

// ask asks for the lock. It returns false and no error if the caller is to ask again, as when too many requests wait.
// If the leader or the lock holder has gone away, it returns true without a lock, unless the hold has Options.Sure.
func (h *Hold) ask(ctx context.Context, begun time.Time) (had bool, err error) {
	if (h.o.Shared || !h.sure && !h.m.readOnly) && h.m.permits.LeaderAbsent() {
		return true, nil
	}
	borrowed, others := h.borrowAll()
	if len(others) > 0 {
		err = h.m.permits.Await(ctx, others, h.keep, func(b *locking.Claim, absent bool) error { return h.judgeWait(b, absent, begun) })
	}
	if h.grant == nil {
		h.m.permits.EndUses(borrowed)
	}
	switch {
	case err == errUnlocked:
		return true, nil
	case errors.Is(err, context.DeadlineExceeded):
		return false, ErrHeld
	}
	return h.grant != nil, err // without a grant the caller asks again: there may be a new leader
}

// judgeWait returns an error if a hold that waits behind b continues without its lock, or has waited long enough. The
// time counts only while another node is known to use the lock: detecting an absent node takes longer.
func (h *Hold) judgeWait(b *locking.Claim, absent bool, begun time.Time) error {
	m, now := h.m, time.Now()
	cutOff := m.permits.LeaderAbsent()
	if h.o.Shared && cutOff || absent && !h.sure {
		return errUnlocked
	}
	busy := cutOff || !h.sure && m.readOnly
	if b != nil && m.locks.Unheard() <= barriers.ProbeAfter {
		holder := m.peers[merkle.NodeID(b.Session.Node)]
		answers := holder != nil && holder.Silence.Left(now) > barriers.SilentTime-barriers.ProbeAfter
		busy = h.sure || answers || !b.Delegation || m.readOnly
	}
	switch {
	case !busy || h.o.Wait == 0 || now.Sub(begun) < h.o.Wait:
		return nil
	case h.sure && cutOff:
		return ErrCutOff
	}
	return ErrHeld
}
