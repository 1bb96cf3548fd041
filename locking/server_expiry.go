package locking

import (
	"bytes"
	"maps"
	"slices"
	"time"
)

// This file has how a Server ends the sessions and claims whose time is up, or whose node is gone.

// Died expires the session of a node whose process is known to have exited.
func (k *Server) Died(now time.Duration, node NodeID) {
	k.now = now
	if s := k.sessions[node]; s != nil && s.closing == 0 {
		s.last = now - grace(s.length)
	}
}

// Crashed ends the delegations and the mount's locks of a node whose process appears, from the network, to have exited.
// Its explicit locks last until its session expires: they may protect more than files, where no token fences them.
func (k *Server) Crashed(now time.Duration, node NodeID) {
	k.now = now
	for _, id := range slices.SortedFunc(maps.Keys(k.table.claims), compareIDs) {
		if c := k.table.claims[id]; !c.Explicit() && c.Session.Node == node {
			k.propose(&End{Endings: []Ending{{Request: id}}, Cause: Expired}, requestKey{})
		}
	}
}

// Removed ends all claims of a node that is no longer a member, also those that would outlive its session. It may be
// called again and again.
func (k *Server) Removed(now time.Duration, node NodeID) {
	o := k.table.owners[node]
	if o == nil {
		return
	}
	for _, c := range o.claims {
		if t := k.timers[c.Request]; t != nil && t.cause == Forced {
			continue
		}
		k.timers[c.Request] = &timer{cause: Forced, deadline: now}
		if c.Delegation { // its loans may still be in use
			k.timers[c.Request].deadline += LoanLength
		}
	}
}

func (k *Server) endSessions() {
	for _, node := range slices.SortedFunc(maps.Keys(k.sessions), compareIDs) {
		s := k.sessions[node]
		if k.now < s.last+grace(s.length) || s.closing != 0 && k.now < s.closing+resendInterval {
			continue
		}
		s.closing = max(k.now, 1)
		k.propose(&Close{Session{node, s.epoch}, Expired}, requestKey{})
	}
}

func compareIDs[ID NodeID | RequestID](a, b ID) int { return bytes.Compare(a[:], b[:]) }

func (k *Server) endClaims() {
	age := new(Age)
	for _, id := range slices.SortedFunc(maps.Keys(k.timers), compareIDs) {
		t, c := k.timers[id], k.table.claims[id]
		switch {
		case c == nil || t.proposed != 0 && k.now < t.proposed+resendInterval:
		case k.now >= t.deadline:
			t.proposed = max(k.now, 1)
			k.propose(&End{Endings: []Ending{{Request: id, Token: c.Token}}, Cause: t.cause}, requestKey{})
		case k.now >= k.ageAt(c, t) && len(age.Remaining) < maxScopes:
			t.aged = k.now
			age.Remaining = append(age.Remaining, Remaining{id, t.deadline - k.now})
		}
	}
	if len(age.Remaining) > 0 {
		k.propose(age, requestKey{})
	}
}

// ageAt returns when c's remaining TTL should next be logged. For a short TTL it returns the deadline, which means
// never.
func (k *Server) ageAt(c *claim, t *timer) time.Duration {
	if !c.Held || c.TTL <= agedTTL {
		return t.deadline
	}
	return max(t.aged, t.deadline-paddedTTL(c.Remaining)) + min(max(c.TTL/16, minAge), maxAge)
}
