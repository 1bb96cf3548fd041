package desk

import (
	"time"

	"resonate/locking"
)

// Lend lends scopes of this node's delegations to a near node; nil: they are not to be had here.
func (d *Desk) Lend(scopes []locking.Scope) *locking.Loan {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed || !d.c.Lends {
		return nil
	}
	defer d.wake() // the loan may have to lapse
	return d.holder.Lend(now, scopes)
}

// Lends tells whether a loan has neither come back nor lapsed.
func (d *Desk) Lends(l *locking.Loan) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.holder.Lends(l)
}

// EndLoan ends a loan that has come back.
func (d *Desk) EndLoan(l *locking.Loan) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.holder.EndLoan(l)
	d.wake()
}

// Borrow is called before a near node is asked for a loan. What it returns tells whether that may still be counted on.
func (d *Desk) Borrow() (valid func() bool) {
	until := d.now() + locking.LoanLength
	return func() bool { return d.now() < until }
}

// outwaitLoans waits until the loans of this node's last run are over: its new session frees what the old one held.
func (d *Desk) outwaitLoans() {
	if !d.c.Lends {
		return
	}
	select {
	case <-time.After(locking.LoanLength):
	case <-d.ctx.Done():
	}
}
