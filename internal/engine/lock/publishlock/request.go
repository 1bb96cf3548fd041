package publishlock

import (
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/disk/renames"
	"resonate/internal/engine/peers/barriers"
	"resonate/locking"
	"resonate/locking/lockservice"
)

// This file sends lock requests, handles the answers, and retries or cancels requests that wait too long. The package
// comment in publishlock.go lists their states.

// Ask asks for the locks of the changes at paths, with one request. It does nothing if earlier requests are too recent
// or too many: the caller asks again in a later turn.
func (pm *Manager) Ask(paths []string, now time.Time) {
	pending := pm.unanswered(now)
	if wait := lockGather<<min(pending, maxGather) - now.Sub(pm.asked); (pending > 0 || pm.denied) && wait > 0 || pm.atRequestLimit() {
		pm.o.Loop.WakeIn(max(wait, time.Millisecond))
		return
	}
	p := requestFor(paths)
	if pm.streak++; now.Sub(pm.asked) > streakEnds {
		pm.streak = 0
	}
	if !pm.borrow(p, now) {
		pm.askTable(p, now)
	}
}

// AskMoves asks for the locks of moves, and marks those that get a request of their own. For the others, the caller
// asks again in a later turn. Many moves first try one request for the tree around them.
func (pm *Manager) AskMoves(moves []*renames.Pair, scopesOf func(from, to string) []locking.Scope, now time.Time) {
	if len(moves) > maxRequests && now.After(pm.narrowUntil) && !pm.denied && !pm.atRequestLimit() {
		p := &lockRequest{paths: make(map[string]bool), manyMoves: true}
		for _, m := range moves {
			p.paths[m.From], p.paths[m.To] = true, true
			p.scopes = append(p.scopes, scopesOf(m.From, m.To)...)
		}
		slices.SortFunc(p.scopes, locking.Scope.Compare)
		p.scopes = []locking.Scope{locking.Around(p.scopes)}
		pm.ask(p, now)
		return
	}
	for _, m := range moves {
		if pm.atRequestLimit() {
			return
		}
		p := &lockRequest{paths: map[string]bool{m.From: true, m.To: true}, scopes: scopesOf(m.From, m.To), from: m.From, to: m.To}
		slices.SortFunc(p.scopes, locking.Scope.Compare)
		p.move, m.Asked = m, true
		pm.ask(p, now)
	}
}

// unanswered returns how many recent requests are not granted yet. Blocked requests do not count.
func (pm *Manager) unanswered(now time.Time) (n int) {
	for _, p := range pm.requests {
		if p.caller == nil && p.grant == nil && !p.blocked(now) && now.Sub(p.since) < lockTimeout {
			n++
		}
	}
	return n
}

// atRequestLimit reports whether maxRequests requests are pending. It does not count those that wait for the end of a
// user's or a program's lock, those for one busy path, and those of Await.
func (pm *Manager) atRequestLimit() bool {
	n := 0
	for _, p := range pm.requests {
		if !p.parked && !p.apart && p.caller == nil {
			n++
		}
	}
	return n >= maxRequests
}

// TooMany reports whether sorted scopes exceed maxLockPaths, or do not fit into one request.
func TooMany(scopes []locking.Scope) bool {
	return len(scopes) > maxLockPaths || len(locking.SplitScopes(scopes)) > 1
}

// askTable asks the lock table for the scopes of p, or for the tree around them if they are too many or more changes
// are expected.
func (pm *Manager) askTable(p *lockRequest, now time.Time) {
	if TooMany(p.scopes) || pm.streak >= maxStreak && len(p.scopes) > 1 && now.After(pm.narrowUntil) {
		p.scopes = []locking.Scope{locking.Around(p.scopes)}
	}
	pm.ask(p, now)
}

// ask sends the request p. If that fails, changes are published without locks for lockTimeout.
//
// If the lock service would grant the whole folder anyway, ask requests that. This keeps file names out of the Raft log
// that no peer has heard of, and that may yet be ignored.
func (pm *Manager) ask(p *lockRequest, now time.Time) {
	if pm.Locks.Uncontested() {
		p.scopes = []locking.Scope{{Kind: locking.Tree}}
	}
	pm.asked = now
	if err := pm.send(p, now); err != nil {
		pm.o.Log.Debug("cannot request a lock: changes are sent without one", "cause", err)
		pm.skipLocksUntil = now.Add(lockTimeout)
		pm.o.Loop.WakeIn(0)
	}
}

// send sends the request for p.
func (pm *Manager) send(p *lockRequest, now time.Time) (err error) {
	p.since = now
	pm.o.Host.Requested()
	onAnswer := func(a lockservice.RequestUpdate) {
		f := func() { pm.answered(p, a) }
		if !pm.o.Loop.TryPost(f) { // the loop is busy, and the lock service does not wait for it
			go pm.o.Loop.Post(f)
		}
	}
	if p.caller != nil && p.caller.Claim != nil {
		p.id, err = pm.Locks.AskFor(p.caller.Claim, onAnswer)
	} else {
		p.id, err = pm.Locks.Ask(p.scopes, locking.MaxWait, onAnswer)
	}
	if err == nil {
		pm.requests = append(pm.requests, p)
		pm.o.Loop.WakeIn(barriers.ProbeAfter)
	}
	return err
}

// answered handles an update from the lock service about p: a grant, a refusal, or a new blocker.
func (pm *Manager) answered(p *lockRequest, a lockservice.RequestUpdate) {
	p.queued = true
	if p.caller == nil {
		pm.denied = a.Err != nil
	}
	switch {
	case p.caller != nil && a.Over():
		p.caller.answer(p.id, a)
		pm.drop(p)
	case p.cancelled && a.Grant != nil:
		pm.EndUses(p.scopes)
	case p.cancelled:
	case a.Grant != nil:
		p.grant, p.barrier = a.Grant, pm.o.Host.Granted(a.Grant)
		if p.move != nil { // the move asks again if an overlapping grant makes this one useless
			p.move.Asked = false
		}
		if p.blocker != nil {
			delete(pm.away, p.blocker.Session.Node)
		}
		pm.o.Log.Debug("locked", "scope", p.scopes[0].String(), "paths", len(p.paths), "granted", a.Grant.Scopes, "wait", time.Since(p.since).Round(time.Microsecond))
	case a.Err != nil:
		pm.o.Log.Debug("a lock was not granted", "scope", p.scopes[0].String(), "cause", a.Err)
		// The rename asks again, so that it is not published as separate deletions and creations.
		if p.move != nil && (endedInQueue(a.Err) || errors.Is(a.Err, lockservice.ErrEnded)) {
			p.move.Asked = false
		}
		pm.drop(p)
	default:
		p.blocker = a.Blocker
	}
	pm.o.Loop.WakeIn(0)
}

// endedInQueue reports whether err has ended the wait of a queued request, as when another node had to overtake it.
func endedInQueue(err error) bool {
	refused, ok := errors.AsType[*lockservice.RefusedError](err)
	return ok && refused.Reason == locking.Over
}

// AdvanceRequests takes the next step for each pending request. The loop calls it before it publishes changes.
func (pm *Manager) AdvanceRequests(now time.Time) {
	for _, p := range slices.Clone(pm.requests) {
		switch waited := now.Sub(p.since); {
		case p.caller != nil:
			pm.checkCaller(p, now)
		case p.loan != nil && p.grant == nil:
			pm.awaitLoan(p, now)
		case p.refusesMove(now):
			pm.o.Host.UndoMove(p.from, p.to, p.blocker) // otherwise some of the rename may still be published
			pm.cancel(p)
		case p.grant != nil:
			pm.yieldToProgram(p)
		case p.stranded && p.blocker != nil && pm.o.Host.HasSource(p.blocker):
			pm.cancel(p)
		case p.program != nil:
			pm.advanceBehindProgram(p, now)
		case p.manyMoves && p.blocker != nil && (p.blocker.Firm() || waited >= requestRetryAfter):
			pm.narrowUntil = now.Add(narrowTime)
			pm.cancel(p)
		case p.queued && !p.manyMoves && (pm.refusesUnder(p, now) || pm.split(p, now)):
		case p.blocked(now) && !p.parked && p.isNeedless(pm.Locks):
			pm.cancel(p)
		case pm.awaitsAbsentNode(p, now):
			pm.waive(p)
		case p.queued && waited >= requestRetryAfter, !pm.Locks.Guaranteed() && waited >= lockTimeout:
			pm.o.Log.Debug("requesting a lock again", "scope", p.scopes[0].String(), "paths", len(p.paths), "behind", p.blocker)
			if p.move != nil && p.blocker != nil {
				p.move.Asked = false
			}
			pm.cancel(p)
		case !p.queued && waited >= lockTimeout:
			pm.skipLocksUntil = now.Add(lockTimeout)
			pm.cancel(p)
		default:
			pm.o.Loop.WakeIn(shrinkAfter)
		}
	}
}

// ReleaseDone releases the locks of changes that are published by now.
func (pm *Manager) ReleaseDone(now time.Time) {
	for _, p := range slices.Clone(pm.requests) {
		if !p.ready() {
			continue
		}
		if paths := pm.o.Host.Rebasing(p.covers); len(paths) > 0 {
			pm.o.Loop.WakeIn(p.shrink(pm.Locks, paths, now))
			continue
		}
		if p.loan != nil {
			pm.returnLoan(p.loan)
		} else {
			pm.EndUses(p.scopes)
		}
		pm.drop(p)
	}
}

// cancel withdraws p. If the answer is already on its way, answered releases the grant.
func (pm *Manager) cancel(p *lockRequest) {
	pm.drop(p)
	if !pm.Locks.Cancel(p.id) {
		p.cancelled = true
	}
}

// drop forgets the request p. The changes that waited for it request their locks again, if they are still unpublished.
func (pm *Manager) drop(p *lockRequest) {
	pm.requests = slices.DeleteFunc(pm.requests, func(o *lockRequest) bool { return o == p })
	for path := range p.paths {
		if p.parked {
			pm.o.Problems.Clear(Owner, path)
		}
		pm.o.Host.Resume(path)
	}
	pm.o.Loop.WakeIn(0)
}
