package locking

import (
	"slices"
	"time"

	"resonate/pkg/encoding/wire"
)

// An extract is a small snapshot of the table with only its long-lived locks, such as check-outs. The leader sends it
// to the connected nodes, so that these locks are known without a majority, and survive the loss of a sole voter's log.
// lockservice/tablebackup.go distributes extracts, and lockservice/recovery.go starts a new table from one.

// shortTTL is the longest TTL of a lock that is left out of an extract, the table's backup of its long-lived locks. A
// node that recovers a table from an extract first waits for LongestLease, and the omitted locks have expired by then.
const shortTTL = 30 * time.Second

// Extract returns a snapshot with the held locks that are bound to no session and have a long TTL. Once the table stops
// answering, all other locks expire within LongestLease. The snapshot also has the sessions, because LongestLease
// depends on their lengths.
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
	bare.generation, bare.index, bare.lastToken, bare.seq = t.generation, t.index, t.lastToken, t.seq
	s := snapshot{bare, snapshotFormat, owners, claims}
	return wire.Append(nil, s.fields)
}

// IsLongLived reports whether c is held, is bound to no session, and has a long TTL, as a check-out has.
func (c *Claim) IsLongLived() bool { return c.Held && c.Session.Epoch == 0 && c.TTL > shortTTL }

// OutdatesExtract reports whether the change affects what Table.Extract returns, so that the nodes' backups of the
// long-lived locks are out of date.
func (c Change) OutdatesExtract() bool {
	switch c.What {
	case SessionOpened, TableRestored:
		return true
	case ClaimAged: // its TTL may have been long until now
		return c.Claim.Session.Epoch == 0
	}
	return c.Claim.IsLongLived()
}

// LongestLease returns how long a holder may go on relying on a lock after the table stops responding. It does not
// cover the long-lived locks, such as check-outs.
func (t *Table) LongestLease() time.Duration {
	longest := shortTTL
	for _, o := range t.owners {
		longest = max(longest, o.length)
	}
	return grace(longest)
}
