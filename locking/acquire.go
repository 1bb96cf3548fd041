package locking

import "slices"

// This file decides whether the Table grants, queues or refuses an Acquire, and which queued claims it grants when
// scopes become free. It also applies Narrow. table.go has the states of a claim.

// apply grants, queues or refuses the request. A repeated request gets the current state of its claim, or the reason
// why that claim has ended.
func (c *Acquire) apply(t *Table) Result {
	if k := t.claims[c.Request]; k != nil {
		if k.owner.node != c.Session.Node {
			return deny(Elsewhere)
		}
		r := t.answer(k)
		if r.Grant != nil {
			r.Grant.Again = true
		}
		return r
	}
	if r, ok := t.finished.reasons[c.Request]; ok {
		return deny(r)
	}
	o := t.owners[c.Session.Node]
	if o == nil || o.epoch != c.Session.Epoch {
		return deny(NoSession)
	}
	k := t.newClaim(c, o)
	blocker := t.blocker(k)
	switch {
	case len(o.claims) >= maxNodeClaims || len(t.claims) >= maxClaims ||
		o.scopes+len(c.Scopes) > maxNodeScopes || t.scopes+len(c.Scopes) > maxTableScopes:
		return t.refuse(k, TableFull, nil)
	case blocker != nil && c.Wait == 0:
		return t.refuse(k, Taken, blocker)
	case blocker != nil && t.queueIsFull(k):
		return t.refuse(k, QueueFull, blocker)
	}
	t.seq++
	k.seq = t.seq
	t.claims[k.Request] = k
	o.claims = append(o.claims, k)
	t.addScopeCount(k, len(k.Scopes))
	if blocker != nil {
		t.waiting++
		t.tree.insert(k)
		t.notify(ClaimQueued, k, 0, "")
		return t.answer(k)
	}
	t.grant(k)
	return t.answer(k)
}

func (t *Table) newClaim(c *Acquire, o *owner) *claim {
	k := &claim{owner: o, seq: t.seq + 1, desired: c.Desired,
		Request: c.Request, Session: c.Session, Host: o.host, Scopes: c.Scopes, Mode: c.Mode, Permits: c.Permits,
		Delegation: c.Delegation, TTL: c.TTL, Remaining: c.TTL, Wait: c.Wait, Why: c.Why, Owner: c.Owner}
	if c.Free {
		k.Session.Epoch = 0
	}
	return k
}

// addScopeCount adds n to the scope counts of k's owner and of the table.
func (t *Table) addScopeCount(k *claim, n int) {
	k.owner.scopes += n
	t.scopes += n
}

// refuse denies the request for the claim k and records the refusal, so that a late duplicate is not granted.
func (t *Table) refuse(k *claim, r Reason, blocker *claim) Result {
	t.finished.add(k.Request, r)
	res := deny(r)
	if blocker != nil {
		res.Blocker = t.blockerToReport(k, blocker).summary(k.Scopes)
	}
	return res
}

// queueIsFull reports whether the wait queue of one of k's scopes is full.
func (t *Table) queueIsFull(k *claim) bool {
	return slices.ContainsFunc(k.Scopes, func(s Scope) bool {
		at := t.tree.find(s)
		return at != nil && len(at.waits) >= MaxWaiters
	})
}

// answer returns the current state of k: granted or queued.
func (t *Table) answer(k *claim) Result {
	if k.Held {
		return Result{Status: Granted, Grant: t.grantOf(k)}
	}
	r := Result{Status: Queued, Position: t.position(k)}
	if b := t.blocker(k); b != nil {
		r.Blocker = t.blockerToReport(k, b).summary(k.Scopes)
	}
	return r
}

// grantOf returns the Grant for k, which must be held.
func (t *Table) grantOf(k *claim) *Grant {
	g := &Grant{Token: k.Token, Except: k.Except}
	if k.scopesChanged {
		g.Scopes = k.Scopes
	}
	t.lastVersions.fillGrant(g, k.Scopes, k.Except)
	if k.mayOvertake() {
		g.Previous = t.lastVersions.previous(k.Scopes)
	}
	return g
}

// position returns the number of overlapping claims queued ahead of k, at most MaxWaiters.
func (t *Table) position(k *claim) int {
	t.searches++
	n := 0
	for _, s := range k.Scopes {
		t.tree.overlapping(s, waitingOnes, func(o *claim) bool {
			if o.seq < k.seq && o.lastSearch != t.searches && !k.neverBlocks(o) {
				o.lastSearch = t.searches
				n++
			}
			return n < MaxWaiters
		})
	}
	return n
}

// summary returns a short copy of c, which tells another node what blocks its request for scopes. The copy has only the
// first scope of c that overlaps one of those.
func (c *claim) summary(scopes []Scope) *Claim {
	out := c.Claim
	out.Scopes, out.Except = nil, nil
	if i := slices.IndexFunc(c.Scopes, func(s Scope) bool { return slices.ContainsFunc(scopes, s.Overlaps) }); i >= 0 {
		out.Scopes = []Scope{c.Scopes[i]}
	}
	return &out
}

// blocker returns a claim that k has to wait for, or nil if k can be granted now.
func (t *Table) blocker(k *claim) (found *claim) {
	for _, s := range k.Scopes {
		found = t.holderOf(s, k, false)
		if found == nil && t.waiting > 0 {
			t.tree.overlapping(s, waitingOnes, func(o *claim) bool {
				if k.queuesBehind(o) {
					found = o
				}
				return found == nil
			})
		}
		if found != nil {
			return found
		}
	}
	return nil
}

// holderOf returns a held claim that blocks k from getting s, or nil. If firmOnly is set, it skips the delegations that
// a recall would release.
func (t *Table) holderOf(s Scope, k *claim, firmOnly bool) (found *claim) {
	permits := uint32(0)
	t.tree.overlapping(s, heldOnes, func(o *claim) bool {
		if !(firmOnly && !o.Firm()) && o != k && !k.neverBlocks(o) && !o.excludes(s) && !k.compatible(o, &permits) {
			found = o
		}
		return found == nil
	})
	return found
}

// blockerToReport returns the claim to name as the one that blocks k, given that b blocks it. A delegation is released
// as soon as it is recalled, so an explicit lock or a program's lock tells the user more, and is preferred.
func (t *Table) blockerToReport(k, b *claim) *claim {
	for i := 0; b.Delegation && !b.Firm() && i < len(k.Scopes); i++ {
		if o := t.holderOf(k.Scopes[i], k, true); o != nil {
			return o
		}
	}
	return b
}

// compatible reports whether k can be held together with o, a held claim that overlaps it. It counts the permit holders
// in *permits.
func (k *claim) compatible(o *claim, permits *uint32) bool {
	if k.Mode != o.Mode || k.Mode == Exclusive {
		return false
	}
	*permits++
	return k.Mode == Shared || *permits < min(k.Permits, o.Permits)
}

// grant grants k. The caller has checked that nothing blocks it.
func (t *Table) grant(k *claim) {
	if k.treeNodes != nil { // k was queued until now
		t.tree.remove(k)
		t.waiting--
	}
	if wide, ok := t.widest(k); ok {
		t.addScopeCount(k, 1-len(k.Scopes))
		k.Scopes, k.scopesChanged = []Scope{wide}, true
	}
	k.Held, k.Token = true, t.nextToken()
	t.tree.insert(k)
	t.notify(ClaimGranted, k, 0, "")
}

// widest returns the directory tree to which the delegation k can be widened: the widest within k.desired that covers
// k's scopes and in which no other node holds or waits for anything.
func (t *Table) widest(k *claim) (Scope, bool) {
	common, ok := commonTree(k.Scopes)
	if !ok || k.desired.Kind != Tree || !k.desired.Covers(common) {
		return Scope{}, false
	}
	return widestTree(k.desired.Path, common.Path, func(s Scope) bool {
		return t.tree.overlapping(s, allOnes, func(o *claim) bool { return o.owner == k.owner || o.excludes(s) })
	})
}

// promote grants the queued claims that overlap freed and are no longer blocked, oldest first.
func (t *Table) promote(freed []Scope) {
	if t.waiting == 0 {
		return
	}
	t.searches++
	var waits []*claim
	for _, s := range freed {
		t.tree.overlapping(s, waitingOnes, func(o *claim) bool {
			if o.lastSearch != t.searches {
				o.lastSearch = t.searches
				waits = append(waits, o)
			}
			return true
		})
	}
	slices.SortFunc(waits, bySeq)
	for _, k := range waits {
		if t.blocker(k) == nil {
			t.grant(k)
		}
	}
}

// apply removes c.Except from the claim, records the versions that the holder left in those scopes, and grants the
// claims that waited for them.
func (c *Narrow) apply(t *Table) Result {
	k := t.claims[c.Request]
	if k == nil || !k.Held || k.Session.Epoch != 0 && k.Session != c.Session || k.Session.Node != c.Session.Node {
		return deny(NotHeld)
	}
	scopes, except, ok := without(k.Scopes, k.Except, c.Except)
	if !ok || len(except) > 0 && !k.Delegation {
		return deny(NoRoom)
	}
	t.recordLastVersions(k, slices.DeleteFunc(c.Left, func(l LastVersion) bool { return !anyCovers(c.Except, l.Scope) }), c.Seen)
	t.tree.remove(k)
	t.addScopeCount(k, len(scopes)-len(k.Scopes))
	k.Scopes, k.Except, k.scopesChanged = scopes, except, true
	if len(scopes) == 0 {
		t.finish(k, Released, "")
		t.dropOwner(k.owner)
	} else {
		t.tree.insert(k)
		t.notify(ClaimNarrowed, k, 0, "")
	}
	t.promote(c.Except)
	return Result{Status: Done}
}

// without subtracts out from scopes, which already exclude except. It returns the remaining scopes and exclusions, and
// false if that would need more than MaxExcept exclusions.
func without(scopes, except, out []Scope) (remain, excepted []Scope, ok bool) {
	for _, s := range scopes {
		if !anyCovers(out, s) {
			remain = append(remain, s)
		}
	}
	all := slices.Concat(except, out)
	for i, e := range all {
		redundant := !slices.ContainsFunc(remain, func(s Scope) bool { return s.Overlaps(e) })
		for j, o := range all {
			redundant = redundant || i != j && o.Covers(e) && (o != e || j < i)
		}
		if !redundant {
			excepted = append(excepted, e)
		}
	}
	slices.SortFunc(excepted, Scope.Compare)
	return remain, excepted, len(excepted) <= MaxExcept
}
