package locking

import (
	"slices"
	"time"
)

// This file marks the delegations whose node seems to be asleep or cut off, so that a list of locks can show why others
// wait. The mark is only for display, and does not end a claim. server.go sends the recalls.

// overdueAfter is how long a node may take to answer a recall until its delegation is listed as overdue.
const overdueAfter = 500 * time.Millisecond

// noteRecall records that a delegation was recalled. The record lasts until the next message of its node.
func (s *sessionState) noteRecall(now time.Duration, id RequestID, needed []Scope) {
	if s.unanswered == nil {
		s.unanswered = make(map[RequestID]sentRecall)
	}
	if first, ok := s.unanswered[id]; ok {
		now = first.at
	}
	s.unanswered[id] = sentRecall{now, needed}
}

// MarkOverdue sets Overdue on the delegations in claims whose node has missed a KeepAlive or has not answered a recall.
// It also moves a recalled scope to the front of its claim, because lists show only one scope of a delegation.
func (srv *Server) MarkOverdue(now time.Duration, claims []Claim) {
	for i := range claims {
		c := &claims[i]
		s := srv.sessions[c.Session.Node]
		if s == nil || !c.Held || c.Firm() {
			continue
		}
		r, recalled := s.unanswered[c.Request]
		missedKeepAlive := now >= s.last+s.length*3/4
		c.Overdue = missedKeepAlive || recalled && now >= r.at+overdueAfter
		needed := func(s Scope) bool { return slices.ContainsFunc(r.needed, s.Overlaps) }
		if at := slices.IndexFunc(c.Scopes, needed); at > 0 {
			c.Scopes = slices.Concat(c.Scopes[at:], c.Scopes[:at])
		}
	}
}
