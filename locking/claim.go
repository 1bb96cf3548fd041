package locking

import (
	"fmt"
	"time"

	"resonate/wire"
)

// A Claim is what somebody holds or waits for. Its slices are not to be changed.
type Claim struct {
	Request    RequestID
	Session    Session // epoch 0: free, bound to no session; the node is the one that asked
	Host       string  // what that node is called
	Scopes     []Scope
	Except     []Scope // what a delegation leaves out
	Mode       Mode
	Permits    uint32
	Delegation bool
	Held       bool  // or it waits
	Token      Token // of what is held
	TTL        time.Duration
	Remaining  time.Duration // what is left of the TTL, as of the last Age
	Wait       time.Duration
	Why, Owner string
}

// String tells the claim in one line, for logs.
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

// A claim is a Claim as the table has it.
type claim struct {
	Claim
	owner   *owner
	seq     uint64 // order of asking
	desired Scope
	changed bool     // Scopes are not those that were asked for
	places  []*place // of Scopes
	marked  uint64   // the last search that has met it
}

// An owner is a node that has a session or claims.
type owner struct {
	node    NodeID
	host    string
	epoch   uint64 // of the session; 0: none
	length  time.Duration
	claims  []*claim // by seq
	scopes  int
	pending int // claims that wait
}

func (o *owner) session() Session { return Session{o.node, o.epoch} }

// passes tells whether c and o never stand in each other's way: a delegation, and anything of the same node. Within a node it is
// the node that keeps order.
func (c *claim) passes(o *claim) bool {
	return c.owner == o.owner && (c.Delegation || o.Delegation)
}

// spares tells whether s lies in what c leaves out.
func (c *claim) spares(s Scope) bool {
	for _, e := range c.Except {
		if e.Covers(s) {
			return true
		}
	}
	return false
}

// fields names the fields of a claim as it is told. The numbers 13 to 16 and 23 are those of claims in snapshots.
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
	scopesField(w, 17, &c.Scopes, MaxScopes)
	scopesField(w, 20, &c.Except, MaxExcept)
}
