package locking

import (
	"fmt"
	"math"

	"resonate/pkg/encoding/wire"
)

// This file defines the Table's answer to a command, and its wire format. table.go and acquire.go produce the answers.

// A Result is the table's answer to a command.
type Result struct {
	Status   Status
	Reason   Reason // why it was denied; for an End, how the last already finished request had ended
	Epoch    uint64 // for an Open
	Grant    *Grant // for Granted
	Position int    // for Queued: the number of overlapping claims ahead of it, at most MaxWaiters
	Blocker  *Claim // for Queued, or a denial because the lock is taken: one blocking claim
}

// A Status is the outcome of a command.
type Status uint8

// The statuses. Their numbers are part of the format.
const (
	Done    Status = 1 // success of any command but Acquire
	Granted Status = 2
	Queued  Status = 3
	Denied  Status = 4
)

// A Reason says why a command was refused.
type Reason uint8

// The reasons. Their numbers are part of the format.
const (
	NoReason   Reason = 0
	Taken      Reason = 1  // another claim holds or waits for it, and the request does not wait
	QueueFull  Reason = 2  // MaxWaiters claims already wait for one of the scopes
	NoSession  Reason = 3  // the session has ended
	Over       Reason = 4  // the request with this ID was granted or refused, and has ended
	Invalid    Reason = 5  // the command is unknown or malformed
	TableFull  Reason = 6  // the node or the table has too many claims
	NotHeld    Reason = 7  // no such claim, or not under this token, or not in this session
	NoRoom     Reason = 8  // the claim would have too many exclusions, and must be released
	OutOfOrder Reason = 9  // the log index is not above the last one
	Elsewhere  Reason = 10 // the request with this ID is active through another node, which gets its outcome
	Freed      Reason = 11 // the request with this ID was granted, and its holder has released it
)

var reasonNames = [...]string{
	"", "taken", "too many requests are waiting for it", "the session has expired", "the request is no longer active", "malformed command", "too many locks",
	"not held", "too many parts are excluded", "log index out of order",
	"requested through another node", "it was released",
}

func (r Reason) String() string { return nameIn(reasonNames[:], "reason", uint8(r)) }

// A Grant describes a granted claim. While the claim is held, repeating the request returns the grant again.
type Grant struct {
	Token  Token
	Scopes []Scope       // replaces the requested scopes, unless it is nil
	Except []Scope       // the parts of the scopes that are not granted
	Left   []LastVersion // the versions that earlier holders left there
	// Unknown means that Left is incomplete. The newest version may be on any member, so the holder must ask all that
	// it can reach.
	Unknown bool
	Again   bool // it was granted before this request, and its TTL started then
	// Previous is the highest token of the exclusive claims that have ended in the scopes, or zero if that is unknown.
	// It is set only for the locks of programs, for upgrades of shared locks and for the separate claims of long uses:
	// see reacquire.go.
	Previous Token
}

// maxResult is the maximum size of a result in bytes.
const maxResult = 1 << 20

func (r *Result) encode() []byte { return wire.Append(nil, r.fields) }

func (r *Result) fields(c *wire.Codec) {
	wire.Uint(c, 1, &r.Status)
	wire.Uint(c, 2, &r.Reason)
	wire.Uint(c, 3, &r.Epoch)
	wire.Optional(c, 4, &r.Grant, (*Grant).fields)
	if u, read := c.Varint(5, uint64(r.Position)); u > math.MaxUint32 {
		c.Fail(malformed("position %d", u))
	} else if read {
		r.Position = int(u)
	}
	wire.Optional(c, 6, &r.Blocker, (*Claim).fields)
}

// DecodeResult reads what Table.Apply returned.
func DecodeResult(b []byte) (*Result, error) {
	r := new(Result)
	err := decode(b, maxResult, r.fields)
	if err == nil && (r.Status < Done || r.Status > Denied || (r.Grant != nil) != (r.Status == Granted)) {
		err = malformed("status %d", r.Status)
	}
	if err != nil {
		return nil, fmt.Errorf("decode result of a lock command: %w", err)
	}
	return r, nil
}

func (g *Grant) fields(c *wire.Codec) {
	wire.Message(c, 1, g.Token.fields)
	wire.Bool(c, 2, &g.Unknown)
	wire.List(c, 3, &g.Left, maxScopes, (*LastVersion).fields)
	scopesField(c, 4, &g.Scopes, maxScopes)
	scopesField(c, 7, &g.Except, MaxExcept)
	wire.Bool(c, 10, &g.Again)
	wire.Message(c, 11, g.Previous.fields)
}
