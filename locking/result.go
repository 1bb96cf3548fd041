package locking

import (
	"fmt"
	"math"

	"resonate/wire"
)

// A Result is the table's answer to a command.
type Result struct {
	Status   Status
	Reason   Reason // of a refusal; of an End, how the last of its requests that were over before was so
	Epoch    uint64 // of an Open
	Grant    *Grant // of Granted
	Position int    // of Queued: how many wait before it for the same, at most MaxWaiters
	Blocker  *Claim // of Queued, and of a refusal because it is taken: one that stands in the way, as Claims tells it
}

// A Status says what became of a command.
type Status uint8

// The statuses. Their numbers are part of the format.
const (
	Done    Status = 1 // of all but Acquire
	Granted Status = 2
	Queued  Status = 3
	Denied  Status = 4
)

// A Reason says why a command was refused.
type Reason uint8

// The reasons. Their numbers are part of the format.
const (
	NoReason   Reason = 0
	Taken      Reason = 1  // somebody else holds it or waits for it, and the request does not wait
	QueueFull  Reason = 2  // MaxWaiters wait for one of the scopes
	NoSession  Reason = 3  // the session is over
	Over       Reason = 4  // the request with this ID was granted or refused, and is over
	Invalid    Reason = 5  // no command that this table knows
	TableFull  Reason = 6  // the node, or all, have too many claims
	NotHeld    Reason = 7  // no such claim, or not under this token, or not in this session
	NoRoom     Reason = 8  // no more can be left out of it: it has to be let go
	OutOfOrder Reason = 9  // the index of the log is not above the last one
	Elsewhere  Reason = 10 // the request with this ID was made through another node, and is not over: that one is told what becomes of it
	Freed      Reason = 11 // as Over: its holder has let it go
)

var reasonNames = [...]string{
	"", "taken", "too many wait for it", "the session is over", "the request is over", "malformed command", "too many locks",
	"not held", "too many parts are left out", "log index out of order",
	"asked for through another node", "it was let go",
}

func (r Reason) String() string {
	if int(r) < len(reasonNames) {
		return reasonNames[r]
	}
	return fmt.Sprintf("reason %d", uint8(r))
}

// A Grant is what one who asked has got. While the claim is held, it is told again to who asks again.
type Grant struct {
	Token  Token
	Scopes []Scope // in the place of those that were asked for; nil: just these
	Except []Scope // what is left out of them
	Left   []Left  // what former holders have left there
	// Unknown: for some of it nobody can say who left what. The newest version is with some member, and each that can be reached
	// is to be asked.
	Unknown bool
	Again   bool // it was granted before this was asked: its TTL has begun then
}

// MaxResult is the longest result in bytes.
const MaxResult = 1 << 20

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
	err := decode(b, MaxResult, r.fields)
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
	wire.List(c, 3, &g.Left, MaxScopes, (*Left).fields)
	scopesField(c, 4, &g.Scopes, MaxScopes)
	scopesField(c, 7, &g.Except, MaxExcept)
	wire.Bool(c, 10, &g.Again)
}
