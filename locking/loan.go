package locking

import (
	"slices"
	"time"
)

// This file lets a node lend paths of its delegations to a nearby node for one change, which saves the round trip to a
// distant leader. A loan begins with Lend, and ends with EndLoan when it is returned, or expires after loanWait.
//
// The table does not know about loans. The lent paths count as in use by the lender, so no other node is granted them,
// and the lender neither uses nor requests them meanwhile. The borrower relies on a loan for LoanLength, which ends
// well before the loan expires here, and before the lender's lease does.

const (
	// LoanLength is how long a node may rely on paths that it has borrowed from a nearby node's delegation, counted
	// from before its request. The leader waits this long before it ends the session of a dead process.
	LoanLength = 250 * time.Millisecond
	// loanWait is how long a lender waits for a loan to be returned.
	loanWait = 4 * LoanLength
)

// A Loan is a set of scopes that another node may change under this node's token.
type Loan struct {
	Scopes []Scope
	Token  Token
	until  time.Duration
}

// Lend lends scopes to another node for one change. It returns nil unless delegations cover all of them, and this node
// neither uses nor wants any.
func (h *Holder) Lend(now time.Duration, scopes []Scope) *Loan {
	l := &Loan{Scopes: scopes, until: now + loanWait}
	if l.until >= h.leaseEnd {
		return nil
	}
	tokens := make([]Token, len(scopes))
	for i, s := range scopes {
		k := h.usable(now, s)
		if k == nil || h.inUse(s) || h.wanted(s) {
			return nil
		}
		k.noteUse(now, s)
		if tokens[i] = k.token; l.Token.Compare(k.token) < 0 {
			l.Token = k.token
		}
	}
	for i, s := range scopes {
		h.beginUse(s, tokens[i])
	}
	h.loans = append(h.loans, l)
	return l
}

// wanted reports whether this node has an explicit lock or a pending request that overlaps s.
func (h *Holder) wanted(s Scope) bool {
	for _, k := range h.claims {
		if (!k.Delegation || k.token == Token{}) && slices.ContainsFunc(k.scopes, s.Overlaps) {
			return true
		}
	}
	return false
}

// lent reports whether anything in s is lent to another node.
func (h *Holder) lent(s Scope) bool {
	return slices.ContainsFunc(h.loans, func(l *Loan) bool { return slices.ContainsFunc(l.Scopes, s.Overlaps) })
}

// Lends reports whether a loan is still active: neither returned nor expired.
func (h *Holder) Lends(l *Loan) bool { return slices.Contains(h.loans, l) }

// EndLoan ends a loan. Call it when the loan has been returned with the versions made under it.
func (h *Holder) EndLoan(l *Loan) {
	if i := slices.Index(h.loans, l); i >= 0 {
		h.loans = slices.Delete(h.loans, i, i+1)
		h.EndUse(l.Scopes...)
	}
}

// expireLoans releases the scopes of overdue loans to the table, so that the next change there gets a higher token than
// a late change of the borrower. The borrower's versions are unknown here, so for a while the next holders ask all
// peers for the newest version.
func (h *Holder) expireLoans() {
	for len(h.loans) > 0 && h.now >= h.loans[0].until {
		l := h.loans[0]
		h.unknownUntil = h.now + h.length
		for _, id := range h.sortedClaims() {
			k := h.claims[id]
			outside := func(s Scope) bool { return !slices.ContainsFunc(k.scopes, s.Overlaps) }
			needed := slices.DeleteFunc(slices.Clone(l.Scopes), outside)
			if len(needed) > 0 {
				h.recall(&Recall{id, k.token, append(needed, k.recalled...)})
			}
		}
		h.EndLoan(l)
	}
}

// trustedVersions returns left, with the versions blanked if a loan expired recently and they may not be the newest.
func (h *Holder) trustedVersions(left []LastVersion) []LastVersion {
	if h.now >= h.unknownUntil {
		return left
	}
	unknown := make([]LastVersion, len(left))
	for i, l := range left {
		unknown[i].Scope = l.Scope
	}
	return unknown
}
