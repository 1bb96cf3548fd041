package locking

import (
	"bytes"
	"maps"
	"slices"
	"time"
)

// This file ends the sessions and claims whose time is up, or whose node is gone. The Server proposes a command for
// each, and repeats it until the table has changed. server.go has the whole.

// Died expires the session of a node whose process is known to have exited.
func (srv *Server) Died(now time.Duration, node NodeID) {
	srv.now = now
	if s := srv.sessions[node]; s != nil && s.closing == 0 {
		s.last = now - grace(s.length)
	}
}

// Crashed ends the delegations and the programs' locks of a node whose process appears, from the network, to have
// exited. That guess may be wrong. So the node's explicit locks last until its session expires: they may protect other
// things than files, where no token outranks the late changes of a holder that is still alive.
func (srv *Server) Crashed(now time.Duration, node NodeID) {
	srv.now = now
	for _, id := range slices.SortedFunc(maps.Keys(srv.table.claims), compareIDs) {
		if c := srv.table.claims[id]; !c.Explicit() && c.Session.Node == node {
			srv.propose(&End{Endings: []Ending{{Request: id}}, Cause: Expired}, requestKey{})
		}
	}
}

// Removed ends all claims of a node that is no longer a member, also those that would outlive its session. It may be
// called again and again.
func (srv *Server) Removed(now time.Duration, node NodeID) {
	o := srv.table.owners[node]
	if o == nil {
		return
	}
	for _, c := range o.claims {
		if t := srv.timers[c.Request]; t != nil && t.cause == Forced {
			continue
		}
		srv.timers[c.Request] = &timer{cause: Forced, deadline: now}
		if c.Delegation { // nodes that have borrowed paths of it may still rely on them
			srv.timers[c.Request].deadline += LoanLength
		}
	}
}

// endSessions proposes to close the sessions whose node has sent no KeepAlive for too long.
func (srv *Server) endSessions() {
	for _, node := range slices.SortedFunc(maps.Keys(srv.sessions), compareIDs) {
		s := srv.sessions[node]
		if srv.now < s.last+grace(s.length) || s.closing != 0 && srv.now < s.closing+resendInterval {
			continue
		}
		s.closing = max(srv.now, 1)
		srv.propose(&Close{Session{node, s.epoch}, Expired}, requestKey{})
	}
}

func compareIDs[ID NodeID | RequestID](a, b ID) int { return bytes.Compare(a[:], b[:]) }

// endClaims proposes to end the claims whose timers have run out, and to log the remaining time of long TTLs.
func (srv *Server) endClaims() {
	age := new(Age)
	for _, id := range slices.SortedFunc(maps.Keys(srv.timers), compareIDs) {
		t, c := srv.timers[id], srv.table.claims[id]
		switch {
		case c == nil || t.proposed != 0 && srv.now < t.proposed+resendInterval:
		case srv.now >= t.deadline:
			t.proposed = max(srv.now, 1)
			srv.propose(&End{Endings: []Ending{{Request: id, Token: c.Token}}, Cause: t.cause}, requestKey{})
		case srv.now >= srv.ageAt(c, t) && len(age.Remaining) < maxScopes:
			t.aged = srv.now
			age.Remaining = append(age.Remaining, Remaining{id, t.deadline - srv.now})
		}
	}
	if len(age.Remaining) > 0 {
		srv.propose(age, requestKey{})
	}
}

// ageAt returns when c's remaining TTL should next be logged. For a short TTL it returns the deadline, which means
// never.
func (srv *Server) ageAt(c *claim, t *timer) time.Duration {
	if !c.Held || c.TTL <= agedTTL {
		return t.deadline
	}
	return max(t.aged, t.deadline-paddedTTL(c.Remaining)) + min(max(c.TTL/16, minAge), maxAge)
}
