package locking

import (
	"maps"
	"slices"
)

// This file has the queries that list the Table's claims. They do not change the replicated state.

// Claims returns the held and queued claims in s, in request order. The tree of the empty path selects all path claims,
// and the name "" selects all named claims.
func (t *Table) Claims(s Scope) []Claim {
	t.searches++
	var found []*claim
	add := func(c *claim) bool {
		if c.lastSearch != t.searches && !c.excludes(s) {
			c.lastSearch = t.searches
			found = append(found, c)
		}
		return true
	}
	if s == (Scope{Kind: Name}) {
		for _, at := range t.tree.names {
			at.each(allOnes, true, add)
		}
	} else {
		t.tree.overlapping(s, allOnes, add)
	}
	slices.SortFunc(found, bySeq)
	out := make([]Claim, len(found))
	for i, c := range found {
		out[i] = c.Claim
	}
	return out
}

// Claim returns the claim of a request, or false if there is none.
func (t *Table) Claim(id RequestID) (Claim, bool) {
	c := t.claims[id]
	if c == nil {
		return Claim{}, false
	}
	return c.Claim, true
}

// EndReason returns why a request has no claim. It returns NoReason if the request is unknown, forgotten or still
// active.
func (t *Table) EndReason(id RequestID) Reason { return t.finished.reasons[id] }

func (t *Table) sortedOwners() []*owner {
	return slices.SortedFunc(maps.Values(t.owners), func(a, b *owner) int { return compareIDs(a.node, b.node) })
}

func (t *Table) sortedClaims() []*claim { return slices.SortedFunc(maps.Values(t.claims), bySeq) }
