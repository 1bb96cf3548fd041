package locking

import (
	"maps"
	"slices"
)

// The table grants claims in request order. But a node that holds a scope may need a second claim on it: the dedicated
// claim of a long use (uses.go), a shared lock in place of an exclusive one, or the reverse. If other nodes are queued
// for the scope, that would be a deadlock: they wait for the first claim, which is released only when the second,
// behind them in the queue, is granted.
//
// So the Server ends the waits of those nodes as timed out, and they ask again. If one of their claims is granted
// before that End reaches the log, the table ignores the End.

// Deadlock is the value of By when a request is refused because of a deadlock: an Upgrade that would wait for an
// earlier Upgrade, which waits for this node's shared lock, or a wait that a WaitReport describes.
const Deadlock = "deadlock"

// mayOvertake reports whether c may be granted ahead of the queue, because it is of a kind that a node requests while
// it may already hold the scope: the lock of a program, an upgrade of a shared lock, or the separate claim of a long
// use.
func (c *Claim) mayOvertake() bool { return c.OfProgram() || c.Delegation && c.Why == whyInUse }

// queued records that the claim c is queued, so that its node is notified of the grant, and whether c may overtake
// other queued claims.
func (srv *Server) queued(c *Claim) {
	srv.waits[c.Request] = true
	if c.mayOvertake() {
		srv.secondClaims[c.Request] = 0
	}
}

// unblockSecondClaims lets a node get a second claim on a scope that it already holds, by ending the waits of the other
// nodes that are queued ahead. It also refuses an upgrade of a shared lock that would deadlock.
func (srv *Server) unblockSecondClaims() {
	for _, id := range slices.SortedFunc(maps.Keys(srv.secondClaims), compareIDs) {
		c := srv.table.claims[id]
		if c == nil || c.Held {
			delete(srv.secondClaims, id)
			continue
		}
		if proposed := srv.secondClaims[id]; proposed != 0 && srv.now < proposed+resendInterval {
			continue
		}
		end := &End{Cause: TimedOut}
		if srv.table.deadlocks(c) {
			end.Endings, end.By = []Ending{{Request: id}}, Deadlock
		}
		for _, o := range srv.table.overtaken(c) {
			end.Endings = append(end.Endings, Ending{Request: o.Request})
		}
		if srv.secondClaims[id] = 0; len(end.Endings) > 0 {
			srv.secondClaims[id] = max(srv.now, 1)
			srv.propose(end, requestKey{})
		}
	}
}

// heldBy returns an exclusive claim that o holds and that overlaps s, or nil. If shared is set, it looks for a
// program's shared lock instead.
func (t *Table) heldBy(o *owner, s Scope, shared bool) (found *claim) {
	t.tree.overlapping(s, heldOnes, func(c *claim) bool {
		if c.owner == o && !c.excludes(s) && (!shared && c.Mode == Exclusive || shared && c.Mode == Shared && c.OfProgram()) {
			found = c
		}
		return found == nil
	})
	return found
}

// queuedBefore returns the queued claims of other nodes that c has to wait for in s.
func (t *Table) queuedBefore(c *claim, s Scope) (list []*claim) {
	t.tree.overlapping(s, waitingOnes, func(o *claim) bool {
		if o.owner != c.owner && c.queuesBehind(o) {
			list = append(list, o)
		}
		return true
	})
	return list
}

// deadlocks reports whether c is the later of two requests to make a shared lock exclusive, each of which waits for the
// other's shared lock.
func (t *Table) deadlocks(c *claim) bool {
	return slices.ContainsFunc(c.Scopes, func(s Scope) bool {
		upgrades := func(o *claim) bool { return o.Delegation && o.mayOvertake() && t.heldBy(o.owner, s, true) != nil }
		return upgrades(c) && slices.ContainsFunc(t.queuedBefore(c, s), upgrades)
	})
}

// overtaken returns the queued claims that c has to overtake: they are ahead of c, and wait for a lock that c's node
// already holds. It returns none while a held claim blocks c, or if one of them must keep its place.
func (t *Table) overtaken(c *claim) (list []*claim) {
	for _, s := range c.Scopes {
		if t.holderOf(s, c, false) != nil {
			return nil
		}
		first := t.heldBy(c.owner, s, false)
		if first == nil && c.Mode == Exclusive {
			first = t.heldBy(c.owner, s, true)
		}
		if first == nil {
			continue
		}
		for _, o := range t.queuedBefore(c, s) {
			if t.keepsQueuePosition(o, first) {
				return nil
			}
			list = append(list, o)
		}
	}
	slices.SortFunc(list, bySeq)
	return slices.Compact(list)
}

// keepsQueuePosition reports whether the queued claim o, which waits for the held claim first, must not be overtaken.
// The user behind an explicit request may be unable to ask again. So an explicit request is overtaken only to avoid a
// deadlock, or if first would otherwise block claims on other scopes.
func (t *Table) keepsQueuePosition(o, first *claim) bool {
	if !o.Explicit() || first.Mode == Shared {
		return false
	}
	remain, _, ok := without(first.Scopes, first.Except, t.wantedScopes(first))
	return !first.Delegation || ok && (len(remain) > 0 || anyCovers(o.Scopes, first.Scopes[0]))
}
