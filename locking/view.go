package locking

import (
	"bytes"
	"cmp"
	"slices"
)

// Claims returns the held and queued claims in s, in request order. The tree of the empty path selects all path claims,
// and the name "" selects all named claims.
func (t *Table) Claims(s Scope) []Claim {
	t.searches++
	var found []*claim
	add := func(c *claim) bool {
		if c.marked != t.searches && !c.excludes(s) {
			c.marked = t.searches
			found = append(found, c)
		}
		return true
	}
	if s == (Scope{Kind: Name}) {
		for _, at := range t.places.names {
			at.each(allOnes, true, add)
		}
	} else {
		t.places.overlapping(s, allOnes, add)
	}
	slices.SortFunc(found, func(a, b *claim) int { return cmp.Compare(a.seq, b.seq) })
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

// Fate returns why a request has no claim. It returns NoReason if the request is unknown, forgotten or still active.
func (t *Table) Fate(id RequestID) Reason { return t.finished.reasons[id] }

func (t *Table) sortedOwners() []*owner {
	out := make([]*owner, 0, len(t.owners))
	for _, o := range t.owners {
		out = append(out, o)
	}
	slices.SortFunc(out, func(a, b *owner) int { return bytes.Compare(a.node[:], b.node[:]) })
	return out
}

func (t *Table) sortedClaims() []*claim {
	out := make([]*claim, 0, len(t.claims))
	for _, c := range t.claims {
		out = append(out, c)
	}
	slices.SortFunc(out, func(a, b *claim) int { return cmp.Compare(a.seq, b.seq) })
	return out
}
