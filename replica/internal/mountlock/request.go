package mountlock

import (
	"context"
	"errors"
	"time"

	"resonate/locking"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/permits"
)

// This file asks the lock table for the lock of a Hold, and decides how long to wait for it.

// ask asks for the lock. It returns false and no error if the caller is to ask again, as when too many requests wait.
// If the leader or the lock holder has gone away, it returns true without a lock, unless the hold has Options.Sure.
func (h *Hold) ask(ctx context.Context, begun time.Time) (had bool, err error) {
	if (h.o.Shared || !h.sure && !h.m.readOnly) && h.m.permits.LeaderAbsent() {
		return true, nil
	}
	borrowed, others := h.borrowAll()
	if len(others) > 0 {
		had, err = h.askFor(ctx, others, begun)
	}
	if h.grant == nil {
		h.m.permits.EndUses(borrowed)
	}
	return had, err
}

func (h *Hold) askFor(ctx context.Context, scopes []locking.Scope, begun time.Time) (had bool, err error) {
	h.m.countLockRequests(1)
	defer h.m.countLockRequests(-1)
	told := make(chan desk.Asked, 1) // only the latest answer
	id, err := h.m.locks.Ask(scopes, locking.MaxWait, func(a desk.Asked) {
		select {
		case <-told:
		default:
		}
		told <- a
	})
	if err != nil {
		return false, err
	}
	waiting := &permits.Request{Since: time.Now()}
	tick := time.NewTicker(permits.AbsentStep)
	defer tick.Stop()
	for {
		select {
		case a := <-told:
			waiting.Blocker = a.Blocker
			if a.Over() {
				return h.had(a)
			}
		case <-tick.C:
		case <-ctx.Done():
			err := context.Cause(ctx)
			if errors.Is(err, context.DeadlineExceeded) {
				err = ErrHeld
			}
			return h.takeBack(id, told, err, false)
		}
		var unlocked, busy bool
		err := h.m.loop.Do(ctx, func() { unlocked, busy = h.judgeWait(waiting, begun, time.Now()) })
		switch {
		case err != nil && ctx.Err() == nil:
			return false, err
		case unlocked:
			return h.takeBack(id, told, nil, true)
		case busy && h.sure && h.m.permits.LeaderAbsent():
			return h.takeBack(id, told, ErrCutOff, false)
		case busy:
			return h.takeBack(id, told, ErrHeld, false)
		}
	}
}

// judgeWait reports whether a hold that waits for its lock continues without it, or has waited long enough. The time
// counts only while another node is known to use the lock: detecting an absent node takes longer.
func (h *Hold) judgeWait(p *permits.Request, begun, now time.Time) (unlocked, busy bool) {
	m := h.m
	absent := m.permits.AwaitsAbsentNode(p, now)
	if h.o.Shared && m.permits.LeaderAbsent() || absent && !h.sure {
		return true, false
	}
	if h.o.Wait == 0 || now.Sub(begun) < h.o.Wait {
		return false, false
	}
	b := p.Blocker
	if b == nil || m.locks.Unheard() > barriers.ProbeAfter {
		return false, m.permits.LeaderAbsent() || !h.sure && m.readOnly
	}
	holder := m.peers[merkle.NodeID(b.Session.Node)]
	answers := holder != nil && holder.Silence.Left(now) > barriers.SilentTime-barriers.ProbeAfter
	return false, h.sure || answers || !b.Delegation || m.readOnly
}

// takeBack cancels a request, whose lock may have been granted just now. With unlocked, the hold goes on without the
// lock.
func (h *Hold) takeBack(id locking.RequestID, told chan desk.Asked, err error, unlocked bool) (bool, error) {
	if h.m.locks.Cancel(id) {
		return unlocked, err
	}
	for a := range told {
		if a.Over() {
			return h.had(a)
		}
	}
	return false, err
}

// had handles the final answer to a request.
func (h *Hold) had(a desk.Asked) (bool, error) {
	if a.Grant == nil {
		return false, nil // the caller asks again: there may be a new leader
	}
	return true, h.m.loop.Do(context.Background(), func() { h.keep(a.Grant) })
}
