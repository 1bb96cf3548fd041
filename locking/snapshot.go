package locking

import (
	"cmp"
	"fmt"
	"slices"

	"resonate/pkg/encoding/wire"
)

// This file encodes and restores the whole Table, for Raft's snapshots and for the copies that nodes send each other. A
// snapshot may come from a peer, so Restore validates it.

// snapshotFormat is the version of the format, in its first field.
const snapshotFormat = 1

// maxSnapshot limits the size of a snapshot in bytes. It is enough for a full table.
const maxSnapshot = 1 << 30

// A snapshot is a table that is being encoded or decoded.
type snapshot struct {
	*Table
	format uint64
	byNode []*owner // only for encoding
	bySeq  []*claim
}

// Snapshot encodes the whole table. The bytes are identical on all machines that have applied the same commands.
func (t *Table) Snapshot() []byte {
	s := snapshot{t, snapshotFormat, t.sortedOwners(), t.sortedClaims()}
	return wire.Append(nil, s.fields)
}

// Restore replaces the table with a snapshot. On error, the table is unchanged.
func (t *Table) Restore(b []byte) error {
	s := snapshot{Table: NewTable(nil)}
	err := decode(b, maxSnapshot, s.fields)
	if err == nil {
		err = s.build()
	}
	if err != nil {
		return fmt.Errorf("restore lock table: %w", err)
	}
	s.watch = t.watch
	*t = *s.Table
	if t.watch != nil {
		t.watch(Change{Index: t.index, What: TableRestored})
	}
	return nil
}

func (s *snapshot) fields(c *wire.Codec) {
	if wire.Uint(c, 1, &s.format); s.format != snapshotFormat && c.Next() > 1 {
		c.Fail(malformed("format %d, want %d: a newer version of this program wrote it", s.format, snapshotFormat))
	}
	wire.Uint(c, 2, &s.generation)
	wire.Uint(c, 3, &s.index)
	wire.Uint(c, 4, &s.lastToken)
	wire.Uint(c, 5, &s.seq)
	wire.Each(c, 6, slices.Values(s.byNode), (*owner).fields, s.takeOwner)
	wire.Each(c, 7, slices.Values(s.bySeq), (*claim).fields, s.takeClaim)
	wire.Each(c, 8, s.allVersions, (*storedVersion).fields, s.takeVersion)
	wire.Each(c, 9, s.allFinished, (*storedEnd).fields, s.takeFinished)
}

func (o *owner) fields(c *wire.Codec) {
	session := o.session()
	if wire.Always(c, 1, session.fields); !c.Writing() {
		o.node, o.epoch = session.Node, session.Epoch
	}
	wire.String(c, 2, &o.host)
	durationField(c, 3, &o.length)
}

func (s *snapshot) takeOwner(o *owner) error {
	if o.node == (NodeID{}) || s.owners[o.node] != nil || len(s.owners) >= maxOwners {
		return malformed("owner %x", o.node)
	}
	s.owners[o.node] = o
	return nil
}

func (c *claim) fields(w *wire.Codec) {
	c.Claim.fields(w)
	wire.Uint(w, 13, &c.seq)
	desiredField(w, 14, &c.desired)
	wire.Bool(w, 23, &c.scopesChanged)
}

func (s *snapshot) takeClaim(c *claim) error {
	s.bySeq = append(s.bySeq, c)
	return nil
}

// A storedVersion is the snapshot form of a lastVersion.
type storedVersion struct {
	left   []LastVersion // exactly one
	except []Scope
	index  uint64
}

func (l *storedVersion) fields(c *wire.Codec) {
	wire.List(c, 1, &l.left, 1, (*LastVersion).fields)
	scopesField(c, 2, &l.except, MaxExcept)
	wire.Uint(c, 5, &l.index)
}

// allVersions yields the last versions, oldest first.
func (s *snapshot) allVersions(yield func(*storedVersion) bool) {
	stored := storedVersion{left: make([]LastVersion, 1)}
	for at := s.lastVersions.order.Front(); at != nil; at = at.Next() {
		l := at.Value.(*lastVersion)
		if stored.left[0], stored.except, stored.index = l.LastVersion, l.except, l.index; !yield(&stored) {
			return
		}
	}
}

func (s *snapshot) takeVersion(l *storedVersion) error {
	if len(l.left) != 1 {
		return malformed("%d versions left behind in one", len(l.left))
	}
	if err := cmp.Or(checkLastVersions(l.left), checkScopes(l.except, MaxExcept)); err != nil {
		return err
	}
	s.lastVersions.record(l.left[0], l.except, l.index, ^uint64(0))
	return nil
}

// A storedEnd is the snapshot form of a finished request.
type storedEnd struct {
	request RequestID
	reason  Reason
}

func (e *storedEnd) fields(c *wire.Codec) {
	wire.Array(c, 1, e.request[:])
	wire.Uint(c, 2, &e.reason)
}

// allFinished yields the finished requests, oldest first.
func (s *snapshot) allFinished(yield func(*storedEnd) bool) {
	var stored storedEnd
	for _, id := range s.finished.order[s.finished.begin:] {
		if stored = (storedEnd{id, s.finished.reasons[id]}); !yield(&stored) {
			return
		}
	}
}

func (s *snapshot) takeFinished(e *storedEnd) error {
	s.finished.add(e.request, e.reason)
	return nil
}

// build validates the decoded claims and adds them to the table.
func (s *snapshot) build() error {
	if s.format != snapshotFormat {
		return malformed("empty snapshot")
	}
	for i, c := range s.bySeq {
		if i > 0 && c.seq <= s.bySeq[i-1].seq || c.seq > s.seq {
			return malformed("claims out of order")
		}
		c.owner = s.owners[c.Session.Node]
		switch {
		case c.owner == nil:
			return malformed("claim of unknown node %x", c.Session.Node)
		case s.claims[c.Request] != nil || c.Mode > Permits || len(c.Scopes) == 0 || c.Held == (c.Token == Token{}):
			return malformed("claim %x", c.Request)
		case len(s.claims) >= maxClaims || s.scopes+len(c.Scopes) > maxTableScopes:
			return malformed("too many claims")
		}
		if err := cmp.Or(checkScopes(c.Scopes, maxScopes), checkScopes(c.Except, MaxExcept)); err != nil {
			return err
		}
		s.claims[c.Request] = c
		c.owner.claims = append(c.owner.claims, c)
		s.addScopeCount(c, len(c.Scopes))
		if !c.Held {
			s.waiting++
		}
		s.tree.insert(c)
	}
	return nil
}
