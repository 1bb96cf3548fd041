package replica

import (
	"maps"
	"slices"
	"time"

	"resonate/locking"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/syncproto"
)

// A node asks for the lock of a change in its own site first. The node there that has the delegation lends the paths,
// and gets them back with the change. So the delegation rests with the site, and its nodes take turns without a word
// to the lock table, which may be far. Grant and return go behind the announcements, so each brings the newest version.
// Package locking keeps a loan exclusive.

const (
	loanPatience = locking.LoanLength / 2 // how long a node waits for its site before it asks the table
	loanLook     = 50 * time.Millisecond  // between looks at whether a loan has lapsed
	maxLent      = 64                     // loans of one lender at a time

	// After so many loans of paths that no other node has changed, a node asks the table. It works alone there, and
	// under a delegation of its own it needs no message.
	maxLoneLoans = 4
)

// lending is the loop's state of loans.
type lending struct {
	lent      []*lentPaths
	lastLoan  uint64 // the ID of the last one that this node has asked for
	loneLoans int    // in a row
}

// lentPaths are a loan as its lender knows it.
type lentPaths struct {
	*locking.Loan
	to       *peer
	id       uint64
	paths    []string
	returned bool // it ends when the borrower's versions are in
}

// A borrowing is a loan as its borrower knows it.
type borrowing struct {
	id     uint64
	valid  func() bool
	silent map[*peer]bool // peers that have not answered
	lender *peer          // nil: none yet
}

// sharesLoans tells whether a peer is of this node's site, and each of the two hears of all that the other changes.
func (r *Replica) sharesLoans(p *peer) bool {
	return r.o.Site != "" && p.site == r.o.Site && r.o.Mode == Both && p.compared && !p.deaf
}

// borrow asks the nodes of this site for the paths of p. It returns false if the table is to be asked instead.
func (r *Replica) borrow(p *permit, now time.Time) bool {
	near := make(map[*peer]bool)
	for _, other := range r.peers {
		if r.sharesLoans(other) && !other.silence.Absent(now) {
			near[other] = true
		}
	}
	if len(near) == 0 || len(p.paths) > syncproto.MaxLoanPaths {
		return false
	}
	if r.loneLoans++; anyKey(p.paths, r.changedByOther) {
		r.loneLoans = 0
	}
	if r.loneLoans > maxLoneLoans {
		r.loneLoans = 0
		return false
	}
	r.lastLoan++
	p.loan = &borrowing{id: r.lastLoan, valid: r.locks.Borrow(), silent: near}
	p.since, r.asked = now, now
	r.permits = append(r.permits, p)
	ask := &syncproto.Loan{ID: p.loan.id, Step: syncproto.LoanAsked, Paths: slices.Sorted(maps.Keys(p.paths))}
	for other := range near {
		r.send(other, ask)
		other.silence.Asked(now)
	}
	r.loop.WakeIn(loanPatience)
	return true
}

// changedByOther tells whether another node has made the version that is agreed at a path.
func (r *Replica) changedByOther(path string) bool {
	e := r.tree.Get(path)
	return e != nil && e.Version.Author != r.self
}

// awaitLoan asks the table for p if no node of the site has lent its paths in time.
func (r *Replica) awaitLoan(p *permit, now time.Time) {
	if wait := loanPatience - now.Sub(p.since); wait > 0 && len(p.loan.silent) > 0 {
		r.loop.WakeIn(wait)
		return
	}
	r.dropPermit(p)
	p.loan = nil
	r.askSorted(p, r.streak >= maxStreak, now)
}

func (r *Replica) handleLoan(p *peer, m *syncproto.Loan) {
	switch m.Step {
	case syncproto.LoanAsked:
		r.lend(p, m)
	case syncproto.LoanGranted, syncproto.LoanRefused:
		r.loanAnswered(p, m)
	case syncproto.LoanReturned:
		for _, l := range r.lent {
			if l.to == p && l.id == m.ID {
				l.returned = true
				r.barriers.Owe(merkle.Vector{}.With(p.id, m.Stamp))
			}
		}
	}
}

// loanAnswered takes in what a node of the site has answered.
func (r *Replica) loanAnswered(from *peer, m *syncproto.Loan) {
	granted := m.Step == syncproto.LoanGranted
	for _, p := range r.permits {
		if p.loan == nil || p.loan.id != m.ID || !p.loan.silent[from] {
			continue
		}
		if delete(p.loan.silent, from); granted {
			clear(p.loan.silent)
			p.loan.lender, p.grant = from, &locking.Grant{Token: locking.Token(m.Token)}
			r.log.Debug("borrowed", "scope", p.scopes[0].String(), "paths", len(p.paths), "from", from.id.Short())
		}
		return
	}
	if granted { // too late: nothing was changed under it, so its return waits for nothing
		r.send(from, &syncproto.Loan{ID: m.ID, Step: syncproto.LoanReturned})
	}
}

// returnLoan gives a loan back, behind the changes that were made under it.
func (r *Replica) returnLoan(b *borrowing) {
	b.lender.tellInOrder(&syncproto.Loan{ID: b.id, Step: syncproto.LoanReturned, Stamp: r.catalog.Highest(r.self)})
}

// lend answers a node that asks for a loan.
func (r *Replica) lend(p *peer, m *syncproto.Loan) {
	var loan *locking.Loan
	if r.sharesLoans(p) && len(r.lent) < maxLent && len(p.out) < maxBatch && r.hasNewest(m.Paths) {
		scopes := make([]locking.Scope, len(m.Paths))
		for i, path := range m.Paths {
			scopes[i] = onePath(path)
		}
		loan = r.locks.Lend(scopes)
	}
	if loan == nil {
		r.send(p, &syncproto.Loan{ID: m.ID, Step: syncproto.LoanRefused})
		return
	}
	r.lent = append(r.lent, &lentPaths{Loan: loan, to: p, id: m.ID, paths: m.Paths})
	p.tellInOrder(&syncproto.Loan{ID: m.ID, Step: syncproto.LoanGranted, Token: merkle.Token(loan.Token)})
}

// hasNewest tells whether this node has the newest versions of paths, given that it has their lock. That is so if it
// waits neither for a lock nor for the versions that a lock brings.
func (r *Replica) hasNewest(paths []string) bool {
	r.holdsMu.Lock()
	awaited := r.locksAsked + len(r.permits) + r.barriers.Len()
	r.holdsMu.Unlock()
	return awaited == 0 && r.lockState(time.Now()) == reconcile.LocksGranted && !slices.ContainsFunc(paths, r.anyNameChanges)
}

// isLent tells whether another node has borrowed the lock of a path from this one.
func (r *Replica) isLent(path string) bool {
	return slices.ContainsFunc(r.lent, func(l *lentPaths) bool { return slices.Contains(l.paths, path) })
}

// tendLoans ends the loans that have come back with their versions, and forgets those that have lapsed.
func (r *Replica) tendLoans() {
	r.lent = slices.DeleteFunc(r.lent, func(l *lentPaths) bool {
		if l.returned && !slices.ContainsFunc(l.paths, r.comesNow) {
			r.locks.EndLoan(l.Loan)
		}
		if r.locks.Lends(l.Loan) {
			r.loop.WakeIn(loanLook)
			return false
		}
		r.loop.WakeIn(0) // changes here may have waited for it
		return true
	})
}
