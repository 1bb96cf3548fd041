package syncproto

import (
	"strings"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// Barrier asks the peer to reply once it has announced, on this stream, everything that it has synced so far. The reply
// is the same message with Passed set. A node sends a barrier after it is granted a lock, to be sure that it changes
// the newest version.
//
// If the barrier names a path, the peer also waits for versions of that path that it is still receiving. In that case
// it first sends an interim reply with Comes set. If Asked is not empty, the peer first forwards the barrier to its own
// peers that are not in Asked.
type Barrier struct {
	ID     uint64 // chosen by the requester
	Passed bool
	Path   string // if "" and Below is false, the peer waits for nothing
	Below  bool   // include everything below Path; with Path "", the whole folder
	Comes  bool
	Asked  []merkle.NodeID // at most MaxAsked; if empty, the peer answers only for itself

	// Only means that the requester needs no versions but those of Path, and with Below those below it.
	Only bool
	// LowPriority means that the peer need not prioritize the announcements that precede the reply.
	LowPriority bool
	// NewEntries asks the peer to publish the new entries that it has at and below Path before it replies.
	NewEntries bool
	// Fence means that the lock's last holder may have vanished without releasing it. The peer first disconnects from
	// nodes that do not answer, so that changes which they sent under the lock cannot arrive late.
	Fence bool
	// Lost is the token under which the requester held the lock on Path, if it has lost that lock. Later, in the reply,
	// means that the peer lost the lock under a later token, and still withholds its changes.
	Lost  merkle.Token
	Later bool

	// Confirm asks the peer to reply only when the requester has all the peer's changes at and below Path, including
	// those that it has yet to read. The reply has Confirm set.
	Confirm bool
	// Obstacle, in such a reply, is why the peer cannot confirm that now. It has at most maxReason bytes.
	Obstacle string
}

// Reason returns the text of an error for a message, cut to maxReason bytes. It returns "" for nil.
func Reason(err error) string {
	if err == nil {
		return ""
	}
	text := err.Error()
	return strings.ToValidUTF8(text[:min(len(text), maxReason)], "?")
}

// MaxAsked is the most nodes in Barrier.Asked.
const MaxAsked = 256

func (m *Barrier) kind() Kind { return KindBarrier }

func (m *Barrier) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.ID)
	wire.Bool(c, 2, &m.Passed)
	wire.String(c, 3, &m.Path)
	wire.Bool(c, 4, &m.Below)
	wire.Bool(c, 5, &m.Comes)
	if c.Next() == 6 && len(m.Asked) == MaxAsked {
		c.Fail(malformed("barrier for more than %d nodes", MaxAsked))
	} else if c.Next() == 6 {
		m.Asked = append(m.Asked, merkle.NodeID{})
		wire.FullArray(c, 6, m.Asked[len(m.Asked)-1][:])
	}
	for i := 0; c.Writing() && i < len(m.Asked); i++ {
		wire.FullArray(c, 6, m.Asked[i][:])
	}
	wire.Bool(c, 7, &m.Fence)
	wire.Uint(c, 8, &m.Lost.Generation)
	wire.Uint(c, 9, &m.Lost.Index)
	wire.Bool(c, 10, &m.Later)
	wire.Bool(c, 11, &m.Only)
	wire.Bool(c, 12, &m.Confirm)
	wire.String(c, 13, &m.Obstacle)
	wire.Bool(c, 14, &m.LowPriority)
	wire.Bool(c, 15, &m.NewEntries)
}

func (m *Barrier) check() error {
	if len(m.Obstacle) > maxReason {
		return malformed("obstacle of %d bytes", len(m.Obstacle))
	}
	if m.Path == "" {
		return nil
	}
	return checkPath(m.Path)
}

// A Loan is one step in lending the lock on some paths to another node of the same site.
type Loan struct {
	ID    uint64 // chosen by the borrower
	Step  LoanStep
	Paths []string     // for LoanAsked; at most MaxLoanPaths
	Token merkle.Token // for LoanGranted
	Stamp merkle.Stamp // for LoanReturned: the stamp of the borrower's last change
}

// A LoanStep says what a Loan message is for. The numbers are part of the format.
type LoanStep uint8

const (
	LoanAsked    LoanStep = 0
	LoanRefused  LoanStep = 1
	LoanGranted  LoanStep = 2 // sent after the lender has announced all its synced versions
	LoanReturned LoanStep = 3 // sent after the borrower has announced all its changes
)

// MaxLoanPaths is the most paths in one loan.
const MaxLoanPaths = 64

func (m *Loan) kind() Kind { return KindLoan }

func (m *Loan) fields(c *wire.Codec) {
	wire.Strings(c, 1, &m.Paths, MaxLoanPaths)
	wire.Uint(c, 2, &m.ID)
	wire.Uint(c, 3, &m.Step)
	wire.Uint(c, 4, &m.Token.Generation)
	wire.Uint(c, 5, &m.Token.Index)
	wire.Uint(c, 6, &m.Stamp)
}

func (m *Loan) check() error {
	if len(m.Paths) > MaxLoanPaths {
		return malformed("loan of more than %d paths", MaxLoanPaths)
	}
	return checkPaths(m.Paths)
}
