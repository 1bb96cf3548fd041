package locking

import (
	"slices"
	"time"
)

// recall records the recalled scopes of a delegation. No new use of them can start from now on.
func (h *Holder) recall(m *Recall) {
	k := h.claims[m.Request]
	if k == nil || k.token == (Token{}) || k.token != m.Token || !k.Delegation || k.whole || k.ofUse {
		return
	}
	var needed []Scope
	for _, n := range m.Needed {
		if !anyCovers(k.except, n) && !anyCovers(k.give, n) {
			needed = append(needed, n)
		}
	}
	if len(needed) == 0 {
		return
	}
	h.markRecalled(k, slices.Concat(needed, k.give)) // k.give stays recalled until Give is called
	for _, n := range needed {
		h.recent = append(h.recent, recalled{n, h.now + hysteresis})
	}
	if over := len(h.recent) - maxRecent; over > 0 {
		h.recent = slices.Delete(h.recent, 0, over)
	}
	h.giveUp()
}

// markRecalled sets the scopes of k that are to be released once they are out of use.
func (h *Holder) markRecalled(k *holding, needed []Scope) {
	if k.needed == nil {
		h.recalled++
		k.recalledAt = h.now
	}
	k.needed = needed
}

// giveUp emits Give events for the recalled scopes that are not in use.
func (h *Holder) giveUp() {
	var due []*holding
	for _, k := range h.claims {
		if k.needed != nil && k.give == nil {
			due = append(due, k)
		}
	}
	slices.SortFunc(due, func(a, b *holding) int { return compareIDs(a.Request, b.Request) })
	for _, k := range due {
		h.giveUpOf(k)
	}
}

func (h *Holder) giveUpOf(k *holding) {
	var out []Scope
	for _, n := range k.needed {
		if !h.needs(k, n) {
			out = append(out, h.scopeToGive(k, n))
		}
	}
	if len(out) == 0 {
		return
	}
	slices.SortFunc(out, Scope.Compare)
	out = slices.Compact(out)
	remain, _, ok := without(k.scopes, k.except, out)
	if !ok {
		k.needed = k.scopes // too many exclusions: release the whole claim once it is out of use
	}
	if !ok || len(remain) == 0 {
		if h.needs(k, k.scopes...) {
			return
		}
		k.whole, out = true, k.scopes
	}
	k.give = out
	k.needed = slices.Concat(k.needed, out)
	h.emit(Event{What: Give, Request: k.Request, Scopes: out, Holding: k.holding()})
}

// scopeToGive returns what to release when n is recalled. For a path, that is its directory, if the directory is not in
// use and is only part of k. Otherwise it is n.
func (h *Holder) scopeToGive(k *holding, n Scope) Scope {
	if n.Kind != OnePath {
		return n
	}
	dir := Scope{Tree, parentDir(n.Path)}
	inside := slices.ContainsFunc(k.scopes, func(s Scope) bool { return s != dir && s.Covers(dir) })
	if !inside || h.needs(k, dir) {
		return n
	}
	return dir
}

// Give releases the scopes of a Give event. left must cover all changes since this node has held any of them, including
// changes under other claims. seen is what HighestIndex returned before left was computed.
func (h *Holder) Give(now time.Duration, id RequestID, left []LastVersion, seen uint64) error {
	h.now = now
	k := h.claims[id]
	if k == nil || k.give == nil {
		return nil // it was lost meanwhile
	}
	left = h.trustedLeft(left)
	var c Command = &Narrow{Request: id, Session: k.Session, Except: k.give, Left: left, Seen: seen}
	if k.whole {
		c = &End{Endings: []Ending{{Request: id, Token: k.token, Left: left}}, Seen: seen}
	}
	if _, err := Encode(c); err != nil {
		if !k.whole {
			return err
		}
		// The versions of so many scopes do not fit in a command. Abandon the claim, so that the next holder asks
		// everyone.
		c = &End{Endings: []Ending{{Request: id, Token: k.token}}, Cause: Abandoned}
	}
	if k.whole {
		h.drop(k)
	} else {
		given := k.give
		for _, s := range k.scopes { // a tree that is given takes the scopes below it along, and leaves no exclusion
			if h.at[s] == k && anyCovers(given, s) {
				delete(h.at, s)
			}
		}
		k.scopes, k.except, _ = without(k.scopes, k.except, given)
		k.give = nil
		k.needed = slices.DeleteFunc(slices.Clone(k.needed), func(n Scope) bool { return anyCovers(given, n) })
		if len(k.needed) == 0 {
			h.clearRecall(k)
		}
	}
	h.request(c)
	h.giveUp() // for scopes that were recalled or went out of use meanwhile
	return nil
}

// narrowed handles the table's answer to a Narrow.
func (h *Holder) narrowed(c *Narrow, res *Result) {
	k := h.claims[c.Request]
	switch {
	case k == nil || res.Status == Done:
	case res.Reason == NoRoom:
		// The table counts more exclusions than this node does. Release the whole claim.
		h.lose(k, Released)
		h.abandon(c.Request, k.token)
	default:
		h.lose(k, Expired)
	}
}

// trim releases the oldest unused delegation if there are too many.
func (h *Holder) trim() {
	if len(h.claims) <= maxDelegations {
		return
	}
	var kept []*holding
	for _, k := range h.claims {
		if k.Delegation && !k.ofUse && k.token != (Token{}) && k.needed == nil {
			kept = append(kept, k)
		}
	}
	if len(kept) <= maxDelegations {
		return
	}
	slices.SortFunc(kept, func(a, b *holding) int { return a.token.Compare(b.token) })
	for _, k := range kept {
		if !h.needs(k, k.scopes...) {
			h.markRecalled(k, k.scopes)
			k.give, k.whole = k.scopes, true
			h.emit(Event{What: Give, Request: k.Request, Scopes: k.scopes, Holding: k.holding()})
			return
		}
	}
}
