package locking

import (
	"slices"
	"time"
)

// A node may lend paths of its delegations to a near node, for one change. The table knows nothing of that: for it the
// lender uses the paths, so it grants them to nobody else. The lender itself neither uses nor asks for them meanwhile.

const (
	// LoanLength is for how long a borrower may count on a loan, from before it asked. Whoever ends the session of a
	// process that has died waits so long first.
	LoanLength = 250 * time.Millisecond
	// loanWait is how long a lender waits for a loan to come back.
	loanWait = 4 * LoanLength
)

// A Loan is scopes that another node may change under a token of this one.
type Loan struct {
	Scopes []Scope
	Token  Token
	until  time.Duration
}

// Lend returns a loan of scopes; nil unless delegations cover all of them, and nobody here uses or wants any.
func (h *Holder) Lend(now time.Duration, scopes []Scope) *Loan {
	l := &Loan{Scopes: scopes, until: now + loanWait}
	if l.until >= h.until {
		return nil
	}
	for _, s := range scopes {
		k := h.usable(now, s)
		if k == nil || h.inUse(s) || h.wanted(s) {
			return nil
		}
		if l.Token.Compare(k.token) < 0 {
			l.Token = k.token
		}
	}
	for _, s := range scopes {
		h.uses[s]++
	}
	h.loans = append(h.loans, l)
	return l
}

// wanted tells whether this node has an explicit lock in s, or has asked for any lock there.
func (h *Holder) wanted(s Scope) bool {
	for _, k := range h.claims {
		if (!k.Delegation || k.token == Token{}) && slices.ContainsFunc(k.scopes, s.Overlaps) {
			return true
		}
	}
	return false
}

// lent tells whether anything in s is lent.
func (h *Holder) lent(s Scope) bool {
	return slices.ContainsFunc(h.loans, func(l *Loan) bool { return slices.ContainsFunc(l.Scopes, s.Overlaps) })
}

// Lends tells whether a loan has neither come back nor lapsed.
func (h *Holder) Lends(l *Loan) bool { return slices.Contains(h.loans, l) }

// EndLoan ends a loan that has come back, with the versions that were made under it.
func (h *Holder) EndLoan(l *Loan) {
	if i := slices.Index(h.loans, l); i >= 0 {
		h.loans = slices.Delete(h.loans, i, i+1)
		h.EndUse(l.Scopes...)
	}
}

// lapseLoans gives the scopes of overdue loans back to the table. So the next change there has a higher token, which
// fences the borrower. What the borrower has left is not known here: for a while, the next holders ask all peers.
func (h *Holder) lapseLoans() {
	for len(h.loans) > 0 && h.now >= h.loans[0].until {
		l := h.loans[0]
		h.unknownUntil = h.now + h.length
		for _, id := range h.sortedClaims() {
			k := h.claims[id]
			outside := func(s Scope) bool { return !slices.ContainsFunc(k.scopes, s.Overlaps) }
			needed := slices.DeleteFunc(slices.Clone(l.Scopes), outside)
			if len(needed) > 0 {
				h.recall(&Recall{id, k.token, append(needed, k.needed...)})
			}
		}
		h.EndLoan(l)
	}
}

// vouched returns what this node can say of the versions that it leaves behind.
func (h *Holder) vouched(left []Left) []Left {
	if h.now >= h.unknownUntil {
		return left
	}
	unknown := make([]Left, len(left))
	for i, l := range left {
		unknown[i].Scope = l.Scope
	}
	return unknown
}
