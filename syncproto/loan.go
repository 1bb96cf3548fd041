package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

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
