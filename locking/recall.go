package locking

import (
	"slices"
	"time"
)

// This file is the Holder's side of a recall: another node waits for part of a delegation, and this node has to release
// that part without interrupting its own work.
//
//  1. The Recall marks the scopes as recalled. No new use of them can begin.
//  2. When the running uses of a scope have ended, the Holder emits a Give event. For a file it offers the whole
//     directory if it can, because the other node is likely to edit more files there.
//  3. The caller looks up the last versions and calls Give. That sends a Narrow, or an End if nothing would remain or
//     the delegation would have too many exclusions.
//
// No use can begin in the scopes of a Give event, so the versions of step 3 include all changes made there.

// recall records the recalled scopes of a delegation. No new use of them can start from now on.
func (h *Holder) recall(m *Recall) {
	k := h.claims[m.Request]
	if k == nil || k.token == (Token{}) || k.token != m.Token || !k.Delegation || k.releaseWhole || k.dedicated {
		return
	}
	var needed []Scope
	for _, n := range m.Needed {
		if !anyCovers(k.except, n) && !anyCovers(k.releasing, n) {
			needed = append(needed, n)
		}
	}
	if len(needed) == 0 {
		return
	}
	h.markRecalled(k, slices.Concat(needed, k.releasing)) // k.releasing stays recalled until Give is called
	for _, n := range needed {
		h.recentRecalls = append(h.recentRecalls, recentRecall{n, h.now + hysteresis})
	}
	if over := len(h.recentRecalls) - maxRecent; over > 0 {
		h.recentRecalls = slices.Delete(h.recentRecalls, 0, over)
	}
	h.releaseRecalled()
}

// markRecalled sets the scopes of k that are to be released once they are out of use.
func (h *Holder) markRecalled(k *holding, needed []Scope) {
	if k.recalled == nil {
		h.recallCount++
		k.recalledAt = h.now
	}
	k.recalled = needed
}

// releaseRecalled begins to release the recalled scopes that are not in use: it emits Give events, which ask the caller
// for their last versions.
func (h *Holder) releaseRecalled() {
	var due []*holding
	for _, k := range h.claims {
		if k.recalled != nil && k.releasing == nil {
			due = append(due, k)
		}
	}
	slices.SortFunc(due, func(a, b *holding) int { return compareIDs(a.Request, b.Request) })
	for _, k := range due {
		h.releaseRecalledOf(k)
	}
}

func (h *Holder) releaseRecalledOf(k *holding) {
	var out []Scope
	for _, n := range k.recalled {
		if !h.usesDependOn(k, n) {
			out = append(out, h.scopeToRelease(k, n))
		}
	}
	if len(out) == 0 {
		return
	}
	slices.SortFunc(out, Scope.Compare)
	out = slices.Compact(out)
	remain, _, ok := without(k.scopes, k.except, out)
	if !ok {
		k.recalled = k.scopes // too many exclusions: release the whole claim once it is out of use
	}
	if !ok || len(remain) == 0 {
		if h.usesDependOn(k, k.scopes...) {
			return
		}
		k.releaseWhole, out = true, k.scopes
	}
	k.releasing = out
	k.recalled = slices.Concat(k.recalled, out)
	h.emit(Event{What: Give, Request: k.Request, Scopes: out, Holding: k.holding()})
}

// scopeToRelease returns what to release when n is recalled. For a path, that is its directory, if the directory is not
// in use and is only part of k. Otherwise it is n.
func (h *Holder) scopeToRelease(k *holding, n Scope) Scope {
	if n.Kind != OnePath {
		return n
	}
	dir := Scope{Tree, parentDir(n.Path)}
	inside := slices.ContainsFunc(k.scopes, func(s Scope) bool { return s != dir && s.Covers(dir) })
	if !inside || h.usesDependOn(k, dir) {
		return n
	}
	return dir
}

// Give releases the recalled scopes that a Give event has named. left has their versions for the next holder, and must
// cover all changes since this node has held any of them, including changes under other claims. seen is what
// HighestIndex returned before left was computed.
func (h *Holder) Give(now time.Duration, id RequestID, left []LastVersion, seen uint64) error {
	h.now = now
	k := h.claims[id]
	if k == nil || k.releasing == nil {
		return nil // the claim has ended meanwhile
	}
	left = h.trustedVersions(left)
	var c Command = &Narrow{Request: id, Session: k.Session, Except: k.releasing, Left: left, Seen: seen}
	if k.releaseWhole {
		c = &End{Endings: []Ending{{Request: id, Token: k.token, Left: left}}, Seen: seen}
	}
	if _, err := Encode(c); err != nil {
		if !k.releaseWhole {
			return err
		}
		// The versions of so many scopes do not fit in a command. Abandon the claim, so that the next holder asks all
		// members for the newest versions.
		c = &End{Endings: []Ending{{Request: id, Token: k.token}}, Cause: Abandoned}
	}
	if k.releaseWhole {
		h.drop(k)
	} else {
		given := k.releasing
		for _, s := range k.scopes { // a tree that is given takes the scopes below it along, and leaves no exclusion
			if h.byScope[s] == k && anyCovers(given, s) {
				delete(h.byScope, s)
			}
		}
		k.scopes, k.except, _ = without(k.scopes, k.except, given)
		k.releasing = nil
		k.recalled = slices.DeleteFunc(slices.Clone(k.recalled), func(n Scope) bool { return anyCovers(given, n) })
		if len(k.recalled) == 0 {
			h.clearRecall(k)
		}
	}
	h.request(c)
	h.releaseRecalled() // for scopes that were recalled or went out of use meanwhile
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

// limitDelegations releases the oldest unused delegation if there are too many.
func (h *Holder) limitDelegations() {
	if len(h.claims) <= maxDelegations {
		return
	}
	var kept []*holding
	for _, k := range h.claims {
		if k.Delegation && !k.dedicated && k.token != (Token{}) && k.recalled == nil {
			kept = append(kept, k)
		}
	}
	if len(kept) <= maxDelegations {
		return
	}
	slices.SortFunc(kept, func(a, b *holding) int { return a.token.Compare(b.token) })
	for _, k := range kept {
		if !h.usesDependOn(k, k.scopes...) {
			h.markRecalled(k, k.scopes)
			k.releasing, k.releaseWhole = k.scopes, true
			h.emit(Event{What: Give, Request: k.Request, Scopes: k.scopes, Holding: k.holding()})
			return
		}
	}
}
