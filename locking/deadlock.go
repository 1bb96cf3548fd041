package locking

import (
	"slices"
	"time"
)

// Programs on several nodes may each hold a lock, and wait for that of the next one. The table cannot see it: it knows
// nodes, and a node that holds one file and waits for another may be running two programs that never meet. So a program
// that waits for long, and holds locks, repeats a WaitReport message. The server refuses the wait that has caused a
// deadlock. None of this is logged: a new leader learns it from the next messages.

const (
	// StuckInterval is how long a program waits until its first WaitReport message, and between the others.
	StuckInterval = 500 * time.Millisecond
	// stuckLife is how long the server remembers one.
	stuckLife = 4 * StuckInterval
	// maxStuckPrograms is how many it remembers.
	maxStuckPrograms = 256
)

// ReportWait sends m. If its wait causes a deadlock, a Refusal for m.Wait follows, by Deadlock.
func (h *Holder) ReportWait(m *WaitReport) { h.send(m) }

// A stuckProgram is the last WaitReport message of a wait.
type stuckProgram struct {
	*WaitReport
	node        NodeID
	since, last time.Duration // when it was first and last received with this content
}

// noteWaitReport records m, and breaks the deadlock that it has caused, if any.
func (k *Server) noteWaitReport(from NodeID, m *WaitReport) {
	p := &stuckProgram{m, from, k.now, k.now}
	k.stuck = slices.DeleteFunc(k.stuck, func(o *stuckProgram) bool {
		same := o.node == from && o.Wait == m.Wait
		if same && o.Wants == m.Wants && slices.Equal(o.Keeps, m.Keeps) {
			p.since = o.since
		}
		return same || k.now > o.last+stuckLife
	})
	// Only waits count that had begun before this one, and have lasted into it. So all have existed at one moment, and
	// only the last program of a deadlock is refused.
	members := slices.DeleteFunc(slices.Clone(k.stuck), func(o *stuckProgram) bool { return o.since > p.since || o.last < p.since })
	search := deadlockSearch{table: k.table, members: append(members, p), target: p}
	requests := k.table.requestsOf(p)
	if search.reachesFrom(requests, false) {
		k.send(from, &Gone{Request: m.Wait, Cause: TimedOut, By: Deadlock}, false)
		return
	}
	if len(k.stuck) < maxStuckPrograms {
		k.stuck = append(k.stuck, p)
	}
	// A cycle that leads through the order of a queue is no fault of the programs. The request ahead asks again.
	for _, c := range requests {
		for _, ahead := range k.table.queuedBefore(c, m.Wants) {
			if search.reachesFrom([]*claim{ahead}, true) {
				k.propose(&End{Endings: []Ending{{Request: ahead.Request}}, Cause: TimedOut}, requestKey{})
			}
		}
	}
}

// requestsOf returns the queued claims that p waits for.
func (t *Table) requestsOf(p *stuckProgram) (list []*claim) {
	t.places.overlapping(p.Wants, waitingOnes, func(c *claim) bool {
		if c.owner.node == p.node && slices.Contains(c.Scopes, p.Wants) {
			list = append(list, c)
		}
		return true
	})
	return list
}

// A deadlockSearch finds out whether queued claims wait for a stuck program, directly or by way of others.
type deadlockSearch struct {
	table   *Table
	members []*stuckProgram
	target  *stuckProgram
}

// reachesFrom reports whether one of claims waits for the target. With inQueues, a claim also waits for those that are
// queued before it.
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

// blockers returns the members whose locks keep c from getting scope.
func (s deadlockSearch) blockers(c *claim, scope Scope) (list []*stuckProgram) {
	s.table.places.overlapping(scope, heldOnes, func(held *claim) bool {
		if !held.OfProgram() || c.passes(held) || c.compatible(held, new(uint32)) {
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
