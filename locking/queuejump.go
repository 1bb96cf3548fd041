package locking

import (
	"maps"
	"slices"
)

// The table serves claims in order. But a node that holds a scope may need a second claim on it: the own claim of a
// use, a shared lock in place of an exclusive one, or the reverse. Other nodes queued for the scope wait for that
// node anyway, and would wait forever if it queued behind them. So the server ends their waits as timed out, which is
// safe: the table ignores that for a claim that has been granted meanwhile. They then ask again.

// Deadlock is the By of the End that refuses an Upgrade, because an earlier one waits for its node's shared lock. It
// is also that of the Gone that refuses a WaitReport.
const Deadlock = "deadlock"

// mayOvertake reports whether c is marked as a second claim.
func (c *Claim) mayOvertake() bool { return c.OfProgram() || c.Delegation && c.Why == whyInUse }

// queued notes that c waits.
func (k *Server) queued(c *Claim) {
	k.waits[c.Request] = true
	if c.mayOvertake() {
		k.ahead[c.Request] = 0
	}
}

// makeWay ends the waits that keep second claims from being granted.
func (k *Server) makeWay() {
	for _, id := range slices.SortedFunc(maps.Keys(k.ahead), compareIDs) {
		c := k.table.claims[id]
		if c == nil || c.Held {
			delete(k.ahead, id)
			continue
		}
		if proposed := k.ahead[id]; proposed != 0 && k.now < proposed+resendInterval {
			continue
		}
		end := &End{Cause: TimedOut}
		if k.table.deadlocks(c) {
			end.Endings, end.By = []Ending{{Request: id}}, Deadlock
		}
		for _, o := range k.table.overtaken(c) {
			end.Endings = append(end.Endings, Ending{Request: o.Request})
		}
		if k.ahead[id] = 0; len(end.Endings) > 0 {
			k.ahead[id] = max(k.now, 1)
			k.propose(end, requestKey{})
		}
	}
}

// heldBy returns a claim of o that is held and overlaps s, and whose mode is exclusive or, with shared, that of a
// program's shared lock. It returns nil if there is none.
func (t *Table) heldBy(o *owner, s Scope, shared bool) (found *claim) {
	t.places.overlapping(s, heldOnes, func(c *claim) bool {
		if c.owner == o && !c.excludes(s) && (!shared && c.Mode == Exclusive || shared && c.Mode == Shared && c.OfProgram()) {
			found = c
		}
		return found == nil
	})
	return found
}

// queuedBefore returns the queued claims of other nodes that c has to wait for in s.
func (t *Table) queuedBefore(c *claim, s Scope) (list []*claim) {
	t.places.overlapping(s, waitingOnes, func(o *claim) bool {
		if o.owner != c.owner && c.queuesBehind(o) {
			list = append(list, o)
		}
		return true
	})
	return list
}

// deadlocks reports whether c is the later of two upgrades, each of which waits for the other's shared lock.
func (t *Table) deadlocks(c *claim) bool {
	return slices.ContainsFunc(c.Scopes, func(s Scope) bool {
		upgrades := func(o *claim) bool { return o.Delegation && o.mayOvertake() && t.heldBy(o.owner, s, true) != nil }
		return upgrades(c) && slices.ContainsFunc(t.queuedBefore(c, s), upgrades)
	})
}

// overtaken returns the queued claims that wait for c's node and block c. It returns none while a holder blocks c.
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
			if t.keepsPlace(o, first) {
				return nil
			}
			list = append(list, o)
		}
	}
	slices.SortFunc(list, bySeq)
	return slices.Compact(list)
}

// keepsPlace reports whether o, which waits for first, is not overtaken. An explicit request may be unable to ask
// again, so it gives way only to avoid a deadlock, or if first would otherwise block claims on other scopes.
func (t *Table) keepsPlace(o, first *claim) bool {
	if !o.Explicit() || first.Mode == Shared {
		return false
	}
	remain, _, ok := without(first.Scopes, first.Except, t.needed(first))
	return !first.Delegation || ok && (len(remain) > 0 || anyCovers(o.Scopes, first.Scopes[0]))
}
