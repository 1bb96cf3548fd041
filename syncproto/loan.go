package syncproto

import "resonate/merkle"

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

// Field 1 has the paths, as in AskEntries. All others are varints, absent when 0.
const (
	loanID         = 2
	loanStep       = 3
	loanGeneration = 4
	loanIndex      = 5
	loanStamp      = 6
)

func (m *Loan) kind() Kind { return KindLoan }

func (m *Loan) append(b []byte) []byte {
	b = appendPaths(b, m.Paths)
	b = merkle.AppendUint(b, loanID, m.ID)
	b = merkle.AppendUint(b, loanStep, uint64(m.Step))
	b = merkle.AppendUint(b, loanGeneration, m.Token.Generation)
	b = merkle.AppendUint(b, loanIndex, m.Token.Index)
	return merkle.AppendUint(b, loanStamp, uint64(m.Stamp))
}

func (m *Loan) field(f merkle.Field) error {
	switch f.Number {
	case loanID:
		return takeUint(f, &m.ID)
	case loanStep:
		return takeUint(f, &m.Step)
	case loanGeneration:
		return takeUint(f, &m.Token.Generation)
	case loanIndex:
		return takeUint(f, &m.Token.Index)
	case loanStamp:
		return takeUint(f, &m.Stamp)
	}
	return pathField(f, &m.Paths)
}

func (m *Loan) check() error {
	if len(m.Paths) > MaxLoanPaths {
		return malformed("loan of more than %d paths", MaxLoanPaths)
	}
	return checkPaths(m.Paths)
}
