package locking

import (
	"slices"
	"time"
)

// This file detects deadlocks between programs on different nodes, each of which holds a lock and waits for that of the
// next. The table cannot see such a cycle, because it knows only nodes: a node that holds one file and waits for
// another may be running two unrelated programs.
//
// So a program that holds locks and waits for another sends a WaitReport every StuckInterval. The Server joins the
// recent reports with the table's queues, and searches for a cycle. It refuses the wait that began last, which is the
// one that closed the cycle. Reports are not logged: a new leader learns them when they are repeated.

const (
	// StuckInterval is how long a program waits for a lock before the leader is asked to check for a deadlock, and the
	// interval at which that WaitReport is repeated.
	StuckInterval = 500 * time.Millisecond
	// stuckLife is how long the server remembers a WaitReport that is not repeated.
	stuckLife = 4 * StuckInterval
	// maxStuckPrograms is how many waiting programs the server remembers for deadlock detection.
	maxStuckPrograms = 256
)

// ReportWait tells the leader that a program waits for a lock while it holds others. If the wait causes a deadlock, a
// Refusal event for m.Wait follows, with By set to Deadlock.
func (h *Holder) ReportWait(m *WaitReport) { h.send(m) }

// A stuckProgram is a waiting program, as its latest WaitReport describes it.
type stuckProgram struct {
	*WaitReport
	node        NodeID
	since, last time.Duration // when the report was first and last received with this content
}

// noteWaitReport records that a program of the node from waits for a lock, and breaks the deadlock that this wait has
// caused, if any.
func (srv *Server) noteWaitReport(from NodeID, m *WaitReport) {
	p := &stuckProgram{m, from, srv.now, srv.now}
	srv.stuck = slices.DeleteFunc(srv.stuck, func(o *stuckProgram) bool {
		same := o.node == from && o.Wait == m.Wait
		if same && o.Wants == m.Wants && slices.Equal(o.Keeps, m.Keeps) {
			p.since = o.since
		}
		return same || srv.now > o.last+stuckLife
	})
	// Reports arrive at different times, so a wait that has already ended could seem to close a cycle. A wait counts
	// only if it was reported both before and after this one began. All waits of a cycle have then existed at one
	// moment, and only the last of them is refused.
	members := slices.DeleteFunc(slices.Clone(srv.stuck), func(o *stuckProgram) bool { return o.since > p.since || o.last < p.since })
	search := deadlockSearch{table: srv.table, members: append(members, p), target: p}
	requests := srv.table.requestsOf(p)
	if search.reachesFrom(requests, false) {
		srv.send(from, &Gone{Request: m.Wait, Cause: TimedOut, By: Deadlock}, false)
		return
	}
	if len(srv.stuck) < maxStuckPrograms {
		srv.stuck = append(srv.stuck, p)
	}
	// A cycle may exist only because of the order of a queue. The programs are not at fault then, so the server ends
	// the wait of the request that is ahead. Its node asks again, at the back of the queue.
	for _, c := range requests {
		for _, ahead := range srv.table.queuedBefore(c, m.Wants) {
			if search.reachesFrom([]*claim{ahead}, true) {
				srv.propose(&End{Endings: []Ending{{Request: ahead.Request}}, Cause: TimedOut}, requestKey{})
			}
		}
	}
}

// requestsOf returns the queued claims that p waits for.
func (t *Table) requestsOf(p *stuckProgram) (list []*claim) {
	t.tree.overlapping(p.Wants, waitingOnes, func(c *claim) bool {
		if c.owner.node == p.node && slices.Contains(c.Scopes, p.Wants) {
			list = append(list, c)
		}
		return true
	})
	return list
}

// A deadlockSearch finds out whether queued claims wait for a lock of the target, a program that is itself waiting,
// either directly or through other waiting programs.
type deadlockSearch struct {
	table   *Table
	members []*stuckProgram
	target  *stuckProgram
}

// reachesFrom reports whether one of claims waits, directly or not, for a lock that the target program holds. With
// inQueues, a claim also waits for those that are queued before it.
func (s deadlockSearch) reachesFrom(claims []*claim, inQueues bool) bool {
	seen := make(map[*claim]bool)
	for todo := slices.Clone(claims); len(todo) > 0; todo = todo[1:] {
		c := todo[0]
		if seen[c] {
			continue
		}
		seen[c] = true
		for _, scope := range c.Scopes {
			for _, p := range s.blockers(c, scope) {
				if p == s.target {
					return true
				}
				todo = append(todo, s.table.requestsOf(p)...)
			}
			if inQueues {
				todo = append(todo, s.table.queuedBefore(c, scope)...)
			}
		}
	}
	return false
}

// blockers returns the waiting programs whose locks keep c from getting scope.
func (s deadlockSearch) blockers(c *claim, scope Scope) (list []*stuckProgram) {
	s.table.tree.overlapping(scope, heldOnes, func(held *claim) bool {
		if !held.OfProgram() || c.neverBlocks(held) || c.compatible(held, new(uint32)) {
			return true
		}
		for _, p := range s.members {
			if p.node == held.owner.node && slices.ContainsFunc(held.Scopes, p.keeps) {
				list = append(list, p)
			}
		}
		return true
	})
	return list
}

func (p *stuckProgram) keeps(s Scope) bool { return slices.Contains(p.Keeps, s) }
