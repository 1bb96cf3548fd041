package locking

import (
	"maps"
	"slices"
	"time"
)

// A machine may fall asleep at any time, and its delegations then block the others until its session expires. So a
// delegation of a tree shrinks when it is idle. Its node requests a second one, the remnant, for the paths that it has
// used, and then releases the first as if it were recalled. The table needs no rule for that.

const (
	idleTime   = 10 * time.Second // without a use, until a delegation shrinks
	maxRemnant = 64               // paths in a remnant: those that were used last
)

// noteUse records that a use of s begins under k.
func (k *holding) noteUse(now time.Duration, s Scope) {
	k.usedAt = now
	if s.Kind != OnePath || len(k.used) > 0 && k.used[len(k.used)-1] == s {
		return
	}
	if k.used = append(k.used, s); len(k.used) >= 8*maxRemnant {
		k.used = append(k.used[:0], k.lastUsed()...)
	}
}

// lastUsed returns up to maxRemnant different paths, in the order of their last uses.
func (k *holding) lastUsed() (paths []Scope) {
	for _, s := range slices.Backward(k.used) {
		if len(paths) < maxRemnant && !slices.Contains(paths, s) {
			paths = append(paths, s)
		}
	}
	slices.Reverse(paths)
	return paths
}

// mayShrink reports whether k is a delegation of a tree that is kept for later uses.
func (k *holding) mayShrink() bool {
	kept := k.Delegation && k.token != (Token{}) && !k.ofUse && !k.whole
	return kept && slices.ContainsFunc(k.scopes, func(s Scope) bool { return s.Kind == Tree })
}

// watchIdle makes Tick check k when it may have become idle.
func (h *Holder) watchIdle(k *holding) {
	if due := k.usedAt + idleTime; k.mayShrink() && (h.idleAt == 0 || due < h.idleAt) {
		h.idleAt = due
	}
}

// shrinkIdle begins to shrink the delegations that are idle.
func (h *Holder) shrinkIdle() {
	if h.idleAt == 0 || h.now < h.idleAt {
		return
	}
	h.idleAt = 0
	for _, id := range h.sortedClaims() {
		k := h.claims[id]
		if k.mayShrink() && h.now >= k.usedAt+idleTime {
			k.usedAt = h.now // if it is still there after another idleTime, this is repeated
			if h.LeaseValid(h.now) && !h.needs(k, k.scopes...) {
				h.shrink(k)
			}
		}
		h.watchIdle(k)
	}
}

// shrink requests the remnant of k, or releases k if nothing is to remain.
func (h *Holder) shrink(k *holding) {
	paths := slices.DeleteFunc(k.lastUsed(), func(s Scope) bool { return !h.mayRemain(k, s) })
	if len(paths) > 0 {
		c := &Acquire{Scopes: slices.SortedFunc(slices.Values(paths), Scope.Compare), Delegation: true, Why: whyIdle}
		if id, err := h.Lock(h.now, c); err == nil {
			h.claims[id].remnantOf, h.claims[id].used = k, paths
			return
		}
	}
	h.retire(k)
}

// mayRemain reports whether k has the path s, and no other claim of this node is for just that path.
func (h *Holder) mayRemain(k *holding, s Scope) bool {
	return h.claims[k.Request] == k && k.covers(s) && (h.at[s] == nil || h.at[s] == k)
}

// remnantGranted puts k in the place of the idle delegation. If that has given up one of the paths meanwhile, another
// node may have changed it, and k would allow a use without the newest version.
func (h *Holder) remnantGranted(k *holding) {
	wide := k.remnantOf
	k.remnantOf = nil
	if slices.ContainsFunc(k.scopes, func(s Scope) bool { return !h.mayRemain(wide, s) }) {
		h.discard(k)
	} else {
		for _, s := range k.scopes {
			h.at[s] = k
		}
	}
	h.retire(wide)
}

// retire releases all of k once it is out of use.
func (h *Holder) retire(k *holding) {
	if h.claims[k.Request] == k && !k.whole {
		h.markRecalled(k, slices.Concat(k.scopes, k.give))
		h.giveUp()
	}
}

// maxCramped is how often a remnant may keep another node from getting a directory, until it is recalled. That node
// pays a round trip for each file there.
const maxCramped = 8

// noteRemnants is called with each claim that is held. It recalls the remnants that are in the way of a busy node.
func (k *Server) noteRemnants(c *claim) {
	if c.Delegation && c.Why == whyIdle {
		k.remnants[c.Request] = 0
	}
	if len(k.remnants) == 0 || c.changed || c.desired.Kind != Tree {
		return
	}
	dir := Around(c.Scopes)
	for _, id := range slices.SortedFunc(maps.Keys(k.remnants), compareIDs) {
		r := k.table.claims[id]
		if r == nil || r.owner == c.owner || !slices.ContainsFunc(r.Scopes, dir.Overlaps) {
			continue
		}
		if k.remnants[id]++; k.remnants[id] >= maxCramped {
			k.remnants[id] = 0
			k.send(r.Session.Node, &Recall{id, r.Token, within(r.Scopes, dir)}, false)
		}
	}
}
