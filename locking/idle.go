package locking

import (
	"maps"
	"slices"
	"time"
)

// This file shrinks idle delegations. A machine may fall asleep at any time, and its delegations then block the other
// nodes until its session expires. So a node keeps a delegation of a tree only while it uses it.
//
// After idleTime without a use, the Holder requests a second delegation, the remnant, for the paths that it used last.
// When that is answered, it releases the tree as if it had been recalled. The table needs no rule for this.
//
// A remnant keeps other nodes from getting a delegation of its directories. If that happens often, the Server recalls
// the paths that are in the way.

const (
	idleTime   = 10 * time.Second // how long a delegation may be unused before it shrinks
	maxRemnant = 64               // the most paths that an idle delegation keeps: those used last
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

// lastUsed returns the last maxRemnant different paths for which k was used, the most recent last.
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
	kept := k.Delegation && k.token != (Token{}) && !k.dedicated && !k.releaseWhole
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
			k.usedAt = h.now // if k is still held after another idleTime, try again
			if h.LeaseValid(h.now) && !h.usesDependOn(k, k.scopes...) {
				h.shrink(k)
			}
		}
		h.watchIdle(k)
	}
}

// shrink requests a smaller delegation, the remnant, for the paths that the idle delegation k was last used for. If
// there are none, it releases k.
func (h *Holder) shrink(k *holding) {
	paths := slices.DeleteFunc(k.lastUsed(), func(s Scope) bool { return !h.mayRemain(k, s) })
	if len(paths) > 0 {
		c := &Acquire{Scopes: slices.SortedFunc(slices.Values(paths), Scope.Compare), Delegation: true, Why: whyIdle}
		if id, err := h.Lock(h.now, c); err == nil {
			h.claims[id].remnantOf, h.claims[id].used = k, paths
			return
		}
	}
	h.releaseWhenUnused(k)
}

// mayRemain reports whether the path s may be kept when the idle delegation k shrinks: k is still held and covers s,
// and no other claim of this node is for exactly that path.
func (h *Holder) mayRemain(k *holding, s Scope) bool {
	return h.claims[k.Request] == k && k.covers(s) && (h.byScope[s] == nil || h.byScope[s] == k)
}

// remnantGranted releases an idle delegation now that k, the smaller delegation for its last used paths, is granted.
func (h *Holder) remnantGranted(k *holding) {
	wide := k.remnantOf
	k.remnantOf = nil
	// A recall may have taken one of the paths while k was being requested, and another node may have changed that
	// file. A use under k would then begin without the newest version, so k is released.
	if slices.ContainsFunc(k.scopes, func(s Scope) bool { return !h.mayRemain(wide, s) }) {
		h.discard(k)
	} else {
		for _, s := range k.scopes {
			h.byScope[s] = k
		}
	}
	h.releaseWhenUnused(wide)
}

// releaseWhenUnused releases all scopes of the delegation k when its last use has ended.
func (h *Holder) releaseWhenUnused(k *holding) {
	if h.claims[k.Request] == k && !k.releaseWhole {
		h.markRecalled(k, slices.Concat(k.scopes, k.releasing))
		h.releaseRecalled()
	}
}

// maxRemnantBlocks is how often the remnant of an idle delegation (its last used paths) may keep another node from
// getting a delegation of a directory, before it is recalled. Until then, that node pays a round trip for each file
// there.
const maxRemnantBlocks = 8

// noteRemnants is called for each held claim c. It registers c if c is a remnant: the paths that a node has kept of an
// idle delegation. If c wanted a tree and did not get one, it counts that against the other nodes' remnants in c's
// directory, and recalls those that reach the limit.
func (srv *Server) noteRemnants(c *claim) {
	if c.Delegation && c.Why == whyIdle {
		srv.remnants[c.Request] = 0
	}
	if len(srv.remnants) == 0 || c.scopesChanged || c.desired.Kind != Tree {
		return
	}
	dir := Around(c.Scopes)
	for _, id := range slices.SortedFunc(maps.Keys(srv.remnants), compareIDs) {
		r := srv.table.claims[id]
		if r == nil || r.owner == c.owner || !slices.ContainsFunc(r.Scopes, dir.Overlaps) {
			continue
		}
		if srv.remnants[id]++; srv.remnants[id] >= maxRemnantBlocks {
			srv.remnants[id] = 0
			srv.send(r.Session.Node, &Recall{id, r.Token, within(r.Scopes, dir)}, false)
		}
	}
}
