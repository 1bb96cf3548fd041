package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

// A Loan is one step of lending the lock of some paths, between two nodes of a site.
type Loan struct {
	ID    uint64 // the borrower's
	Step  LoanStep
	Paths []string     // of LoanAsked: at most MaxLoanPaths
	Token merkle.Token // of LoanGranted
	Stamp merkle.Stamp // of LoanReturned: that of the borrower's last change
}

// A LoanStep says what a Loan message is for. The numbers are part of the format.
type LoanStep uint8

const (
	LoanAsked    LoanStep = 0
	LoanRefused  LoanStep = 1
	LoanGranted  LoanStep = 2 // all that the lender has agreed was announced before
	LoanReturned LoanStep = 3 // all that the borrower has changed was announced before
)

// MaxLoanPaths is how many paths a loan is about at most.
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
