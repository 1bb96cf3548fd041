package locking

import (
	"time"

	"resonate/wire"
)

// An Extend sets a new TTL for a claim and restarts it.
type Extend struct {
	Request RequestID
	TTL     time.Duration
}

func (c *Extend) kind() commandKind { return kindExtend }

func (c *Extend) fields(w *wire.Codec) {
	wire.Array(w, 1, c.Request[:])
	durationField(w, 2, &c.TTL)
}

func (c *Extend) check() error {
	if c.Request == (RequestID{}) || c.TTL < MinTTL || c.TTL > MaxOffline {
		return malformed("extend to %v", c.TTL)
	}
	return nil
}

// extend changes the TTL of a held claim that has one.
func (t *Table) extend(c *Extend) Result {
	k := t.claims[c.Request]
	if k == nil || !k.Held || k.TTL == 0 {
		return deny(NotHeld)
	}
	k.TTL, k.Remaining = c.TTL, c.TTL
	t.notify(ClaimAged, k, 0, "")
	return Result{Status: Done}
}

// Raise starts a new token generation, like the Raise command. It is for callers that record generations in their own
// log, and must be called in log order.
func (t *Table) Raise(generation uint64) { t.raise(&Raise{generation}) }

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
