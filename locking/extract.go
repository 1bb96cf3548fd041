package locking

import (
	"slices"
	"time"

	"resonate/pkg/encoding/wire"
)

// shortTTL is the longest TTL of a lock that an extract omits. A node that continues a table from an extract first
// waits for LongestLease, and such locks have expired by then.
const shortTTL = 30 * time.Second

// Extract returns a snapshot with only those parts of the table that a wait of LongestLease does not make obsolete: the
// held locks that are bound to no session and have a long TTL. It also has the sessions, for their lengths.
func (t *Table) Extract() []byte {
	var claims []*claim
	holds := make(map[*owner]bool)
	for _, c := range t.sortedClaims() {
		if c.IsLongLived() {
			claims, holds[c.owner] = append(claims, c), true
		}
	}
	owners := slices.DeleteFunc(t.sortedOwners(), func(o *owner) bool { return o.epoch == 0 && !holds[o] })
	bare := NewTable(nil)
	bare.generation, bare.index, bare.last, bare.seq = t.generation, t.index, t.last, t.seq
	s := snapshot{bare, snapshotFormat, owners, claims}
	return wire.Append(nil, s.fields)
}

// IsLongLived reports whether c is held, is bound to no session, and has a long TTL, as a check-out has.
func (c *Claim) IsLongLived() bool { return c.Held && c.Session.Epoch == 0 && c.TTL > shortTTL }

// OutdatesExtract reports whether the change makes an earlier extract stale.
func (c Change) OutdatesExtract() bool {
	switch c.What {
	case SessionOpened, TableRestored:
		return true
	case ClaimAged: // its TTL may have been long until now
		return c.Claim.Session.Epoch == 0
	}
	return c.Claim.IsLongLived()
}

// LongestLease returns how long a holder may rely on a lock that Extract omits, after the table stops responding.
func (t *Table) LongestLease() time.Duration {
	longest := shortTTL
	for _, o := range t.owners {
		longest = max(longest, o.length)
	}
	return grace(longest)
}
