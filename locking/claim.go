package locking

import (
	"cmp"
	"fmt"
	"time"

	"resonate/pkg/encoding/wire"
)

// This file defines a claim, which is a held or queued lock, and its wire format. table.go has the states of a claim.

// A Claim is a lock that is held or queued. Its slices must not be modified.
type Claim struct {
	Request    RequestID
	Session    Session // of the requesting node; epoch 0 for a free claim, which is bound to no session
	Host       string  // that node's display name
	Scopes     []Scope
	Except     []Scope // scopes excluded from a delegation
	Mode       Mode
	Permits    uint32
	Delegation bool
	Held       bool  // false while queued
	Token      Token // set when held
	TTL        time.Duration
	Remaining  time.Duration // the TTL that was left when the leader last logged it (see Age)
	Wait       time.Duration
	Why, Owner string
	Overdue    bool // only in the leader's lists: it is a delegation whose node is silent, or does not answer a recall
}

// String describes the claim in one line, for logs.
func (c *Claim) String() string {
	what := "waits for"
	if c.Held {
		what = "holds"
	}
	if len(c.Scopes) == 0 {
		return fmt.Sprintf("%x %s nothing", c.Session.Node[:4], what)
	}
	return fmt.Sprintf("%x %s %v (%v, %d in all)", c.Session.Node[:4], what, c.Scopes[0], c.Mode, len(c.Scopes))
}

// A claim is a Claim with the table's bookkeeping.
type claim struct {
	Claim
	owner *owner
	seq   uint64 // its number in the order in which the table received the claims
	// desired is Acquire.Desired: the widest tree that a delegation may get when it is granted.
	desired       Scope
	scopesChanged bool        // Scopes differ from the requested scopes
	treeNodes     []*lockNode // one for each of Scopes
	lastSearch    uint64      // the last search of the table that visited it, so that none does so twice
}

func bySeq(a, b *claim) int { return cmp.Compare(a.seq, b.seq) }

// An owner is a node that has a session or claims.
type owner struct {
	node   NodeID
	host   string
	epoch  uint64 // identifies the node's session; 0 if it has none
	length time.Duration
	claims []*claim // sorted by seq
	scopes int
}

func (o *owner) session() Session { return Session{o.node, o.epoch} }

// neverBlocks reports whether c and o may overlap whatever their modes: they belong to the same node, and one is a
// delegation. The table need not order them, because a node serializes its own work.
func (c *claim) neverBlocks(o *claim) bool {
	return c.owner == o.owner && (c.Delegation || o.Delegation)
}

// queuesBehind reports whether c has to wait for o, a queued claim that overlaps it.
func (c *claim) queuesBehind(o *claim) bool {
	return o.seq < c.seq && !c.neverBlocks(o) && (c.Mode != Shared || o.Mode != Shared)
}

// excludes reports whether s is within one of the scopes that were taken out of the delegation c.
func (c *claim) excludes(s Scope) bool { return anyCovers(c.Except, s) }

// fields defines the wire format of a claim. Field numbers 13 to 16 and 23 are reserved for claims in snapshots.
func (c *Claim) fields(w *wire.Codec) {
	wire.Array(w, 1, c.Request[:])
	wire.Always(w, 2, c.Session.fields)
	wire.String(w, 3, &c.Host)
	wire.Uint(w, 4, &c.Mode)
	wire.Uint(w, 5, &c.Permits)
	wire.Bool(w, 6, &c.Delegation)
	wire.Bool(w, 7, &c.Held)
	wire.Message(w, 8, c.Token.fields)
	durationField(w, 9, &c.TTL)
	durationField(w, 24, &c.Remaining)
	durationField(w, 10, &c.Wait)
	wire.String(w, 11, &c.Why)
	wire.String(w, 12, &c.Owner)
	scopesField(w, 17, &c.Scopes, maxScopes)
	scopesField(w, 20, &c.Except, MaxExcept)
	wire.Bool(w, 25, &c.Overdue)
}

// A claimList is a message that contains only claims.
type claimList []Claim

func (l *claimList) fields(c *wire.Codec) { wire.List(c, 1, (*[]Claim)(l), maxClaims, (*Claim).fields) }

// EncodeClaims encodes as many of claims as fit in one message.
func EncodeClaims(claims []Claim) []byte {
	var out []byte
	for i := range claims {
		one := claimList(claims[i : i+1])
		b := wire.Append(out, one.fields)
		if len(b) > MaxMessage-64 {
			break
		}
		out = b
	}
	return out
}

// DecodeClaims reads what EncodeClaims wrote.
func DecodeClaims(b []byte) ([]Claim, error) {
	var list claimList
	err := decode(b, MaxMessage, list.fields)
	return list, err
}
