package lockservice

import "resonate/locking"

// This file gives the engine access to loans, in which a node lends part of a delegation to a nearby node.
// locking/loan.go has the rules.

// Lend lends scopes of this node's delegations to a nearby node. It returns nil if this node does not lend, lacks a
// delegation of them, or needs them itself.
func (d *Service) Lend(scopes []locking.Scope) *locking.Loan {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed || !d.c.Lends {
		return nil
	}
	defer d.wake() // so that the loop schedules the loan's expiry
	d.noticeSuspend(now)
	return d.holder.Lend(now, scopes)
}

// Lends reports whether a loan is still active: neither returned nor expired.
func (d *Service) Lends(l *locking.Loan) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.holder.Lends(l)
}

// EndLoan ends a loan that has been returned.
func (d *Service) EndLoan(l *locking.Loan) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.holder.EndLoan(l)
	d.wake()
}

// Borrow must be called before asking a nearby node to lend paths of its delegations. The returned function reports
// whether the loan is still valid.
func (d *Service) Borrow() (valid func() bool) {
	until, lead := d.now()+locking.LoanLength, wallLead()
	return func() bool { return d.now() < until && wallLead()-lead < minSuspend }
}
