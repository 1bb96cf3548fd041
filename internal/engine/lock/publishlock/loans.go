package publishlock

import (
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/peers/session"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file lets nearby nodes take turns on a file without asking the lock service, which may be far away. A node first
// asks the nodes of its own site. The one that has the delegation lends the paths, and gets them back after the change.
// If none lends within loanTimeout, the node asks the lock service.
//
// The grant and the return of a loan are queued behind the sender's announcements, so each brings the newest version.
// Package locking keeps a loan exclusive, and lets it expire.

// Lends reports whether this node has lent the lock of any path to a nearby node.
func (pm *Manager) Lends() bool { return len(pm.lent) > 0 }

const (
	loanTimeout       = locking.LoanLength / 2 // how long to wait for a nearby node's lock before asking the voters
	loanCheckInterval = 50 * time.Millisecond  // between checks of whether a loan has expired
	maxLent           = 64                     // how many locks a node lends at a time

	// After borrowing maxLoneLoans locks in a row for paths that no other node has changed, a node asks the lock
	// service. It evidently works alone there, and needs no messages once it has its own delegation.
	maxLoneLoans = 4
)

// lentPaths are paths whose lock this node has lent to a nearby node.
type lentPaths struct {
	*locking.Loan
	to       *session.Peer
	id       uint64
	paths    []string
	returned bool // the borrower has given it back; it ends once the borrower's changes have arrived
}

// A borrowedLock is a lock that this node has asked nearby nodes to lend it, or has borrowed from one.
type borrowedLock struct {
	id         uint64
	valid      func() bool
	unanswered map[*session.Peer]bool // peers that have not answered
	lender     *session.Peer          // nil: none yet
}

// borrow asks the nearby nodes, those with the same Options.Site, to lend the locks of the paths of p. It returns false
// if the lock service is to be asked instead.
func (pm *Manager) borrow(p *lockRequest, now time.Time) bool {
	near := make(map[*session.Peer]bool)
	for _, other := range pm.o.Sessions.Peers() {
		if pm.sharesLoans(other) && !other.Silence.Absent(now) {
			near[other] = true
		}
	}
	if len(near) == 0 || len(p.paths) > syncproto.MaxLoanPaths {
		return false
	}
	if pm.loneLoans++; anyPath(p.paths, pm.changedByOther) {
		pm.loneLoans = 0
	}
	if pm.loneLoans > maxLoneLoans {
		pm.loneLoans = 0
		return false
	}
	pm.lastLoan++
	p.loan = &borrowedLock{id: pm.lastLoan, valid: pm.Locks.Borrow(), unanswered: near}
	p.since, pm.asked = now, now
	pm.requests = append(pm.requests, p)
	ask := &syncproto.Loan{ID: p.loan.id, Step: syncproto.LoanAsked, Paths: slices.Sorted(maps.Keys(p.paths))}
	for other := range near {
		pm.o.Sessions.Send(other, ask)
		other.Silence.Asked(now)
	}
	pm.o.Loop.WakeIn(loanTimeout)
	return true
}

// sharesLoans reports whether this node and a peer may lend locks to each other: they are at the same site, and each
// gets all changes of the other.
func (pm *Manager) sharesLoans(p *session.Peer) bool {
	return pm.o.Site != "" && p.Site == pm.o.Site && pm.o.TwoWay && p.Compared && !p.SendOnly
}

// changedByOther reports whether another node has made the version that is synced at a path.
func (pm *Manager) changedByOther(path string) bool {
	e := pm.o.Catalog.Tree.Get(path)
	return e != nil && e.Version.Author != pm.o.Self
}

// awaitLoan sends the request p to the lock service if no nearby node has lent the locks of its paths in time.
func (pm *Manager) awaitLoan(p *lockRequest, now time.Time) {
	if wait := loanTimeout - now.Sub(p.since); wait > 0 && len(p.loan.unanswered) > 0 {
		pm.o.Loop.WakeIn(wait)
		return
	}
	pm.drop(p)
	p.loan = nil
	pm.askTable(p, now)
}

// HandleLoan handles a peer's message that asks to borrow a lock, grants or refuses that, or returns the lock.
func (pm *Manager) HandleLoan(p *session.Peer, m *syncproto.Loan) {
	switch m.Step {
	case syncproto.LoanAsked:
		pm.lend(p, m)
	case syncproto.LoanGranted, syncproto.LoanRefused:
		pm.loanAnswered(p, m)
	case syncproto.LoanReturned:
		for _, l := range pm.lent {
			if l.to == p && l.id == m.ID {
				l.returned = true
				pm.o.Barriers.Owe(merkle.Vector{}.With(p.ID, m.Stamp))
			}
		}
	}
}

// loanAnswered handles a nearby node's answer to this node's request to borrow a lock.
func (pm *Manager) loanAnswered(from *session.Peer, m *syncproto.Loan) {
	granted := m.Step == syncproto.LoanGranted
	for _, p := range pm.requests {
		if p.loan == nil || p.loan.id != m.ID || !p.loan.unanswered[from] {
			continue
		}
		if delete(p.loan.unanswered, from); granted {
			clear(p.loan.unanswered)
			p.loan.lender, p.grant = from, &locking.Grant{Token: locking.Token(m.Token)}
			pm.o.Log.Debug("borrowed", "scope", p.scopes[0].String(), "paths", len(p.paths), "from", from.ID.Short())
		}
		return
	}
	if granted { // the lock has come too late to be used, so it is returned at once
		pm.o.Sessions.Send(from, &syncproto.Loan{ID: m.ID, Step: syncproto.LoanReturned})
	}
}

// returnLoan gives a borrowed lock back. The message is queued behind the changes that were made under the lock.
func (pm *Manager) returnLoan(b *borrowedLock) {
	b.lender.QueueMessage(&syncproto.Loan{ID: b.id, Step: syncproto.LoanReturned, Stamp: pm.o.Catalog.Highest(pm.o.Self)})
}

// lend answers a nearby node that asks to borrow the locks of some paths.
func (pm *Manager) lend(p *session.Peer, m *syncproto.Loan) {
	var loan *locking.Loan
	if pm.sharesLoans(p) && len(pm.lent) < maxLent && !p.Backlogged() && pm.hasNewest(m.Paths) {
		scopes := make([]locking.Scope, len(m.Paths))
		for i, path := range m.Paths {
			scopes[i] = onePath(path)
		}
		loan = pm.Locks.Lend(scopes)
	}
	if loan == nil {
		pm.o.Sessions.Send(p, &syncproto.Loan{ID: m.ID, Step: syncproto.LoanRefused})
		return
	}
	pm.lent = append(pm.lent, &lentPaths{Loan: loan, to: p, id: m.ID, paths: m.Paths})
	p.QueueMessage(&syncproto.Loan{ID: m.ID, Step: syncproto.LoanGranted, Token: merkle.Token(loan.Token)})
}

// hasNewest reports whether this node can vouch for having the newest versions of paths whose lock it holds. No lock
// request or barrier may be pending, and none of the files may be changing.
func (pm *Manager) hasNewest(paths []string) bool {
	awaited := len(pm.requests) + pm.o.Barriers.Len()
	return awaited == 0 && pm.State(time.Now()) == reconcile.LocksGranted && !slices.ContainsFunc(paths, pm.o.Host.Busy)
}

// IsLent reports whether another node has borrowed the lock of a path from this one.
func (pm *Manager) IsLent(path string) bool {
	return slices.ContainsFunc(pm.lent, func(l *lentPaths) bool { return slices.Contains(l.paths, path) })
}

// EndReturnedLoans takes back the lent locks that were returned, once the borrower's changes have arrived. It also
// forgets the loans that have expired.
func (pm *Manager) EndReturnedLoans() {
	pm.lent = slices.DeleteFunc(pm.lent, func(l *lentPaths) bool {
		if l.returned && !slices.ContainsFunc(l.paths, pm.o.Host.Paths().IsInFlight) {
			pm.Locks.EndLoan(l.Loan)
		}
		if pm.Locks.Lends(l.Loan) {
			pm.o.Loop.WakeIn(loanCheckInterval)
			return false
		}
		pm.o.Loop.WakeIn(0) // local changes may have waited for the lock
		return true
	})
}
