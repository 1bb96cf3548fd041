package locking

import (
	"maps"
	"slices"
	"time"
)

// A program's lock expires when the session of its node expires, as in a sleep. The node requests it again, and the
// program may go on if no other node has held it in between. The table knows that: each exclusive claim leaves a record
// with its token (lastversion.go), and the grant names the highest.
//
// A delegation of a tree counts as holding every lock in it. So the server does not let delegations widen over an
// expired lock. A new leader does not know of such locks; that can cost a program its lock, but never grants one twice.

const (
	maxEnded  = 16                 // ended sessions that a holder remembers
	maxSpared = 1024               // expired locks that a server spares
	spareTime = 4 * 24 * time.Hour // how long it does so: a long weekend
	// regainTime replaces spareTime once the node is back. The program may have exited.
	regainTime = time.Minute
)

// Regain returns the request for an expired lock. It is refused if another node has the lock.
func Regain(scopes []Scope, shared bool, owner string) *Acquire {
	c := Upgrade(scopes)
	if shared {
		c = SharedByProgram(scopes, owner)
	}
	c.Wait = 0
	return c
}

// previous returns Grant.Previous for paths.
func (ls *lastVersions) previous(paths []Scope) (highest Token) {
	for _, s := range paths {
		if s.Kind != OnePath || ls.cover(s) == nil {
			return Token{}
		}
		ls.above(s, func(l *lastVersion) {
			if l != nil && l.covers(s) && l.Token.Compare(highest) > 0 {
				highest = l.Token
			}
		})
	}
	return highest
}

// A tokenRange has the lowest and the highest token of the claims of one session.
type tokenRange struct{ first, last Token }

func (r *tokenRange) add(t Token) {
	if r.first == (Token{}) || t.Compare(r.first) < 0 {
		r.first = t
	}
	if t.Compare(r.last) > 0 {
		r.last = t
	}
}

// endTokens remembers the tokens of the session, which has ended.
func (h *Holder) endTokens() {
	if h.tokens != (tokenRange{}) {
		h.ended = append(h.ended[max(len(h.ended)+1-maxEnded, 0):], h.tokens)
		h.tokens = tokenRange{}
	}
}

// IsContinuous reports whether g, which answers Regain, continues a lock that this node has held under a token until
// the end of a session. Whoever has held it since has left a token above all of that session.
func (h *Holder) IsContinuous(expired Token, g *Grant) bool {
	if g.Previous == (Token{}) || g.Token.Generation != expired.Generation {
		return false
	}
	return slices.ContainsFunc(h.ended, func(r tokenRange) bool {
		return r.first.Compare(expired) <= 0 && expired.Compare(r.last) <= 0 && g.Previous.Compare(r.last) <= 0
	})
}

// A programLock is a program's lock as the server remembers it.
type programLock struct {
	node   NodeID
	scopes []Scope
	until  time.Duration // when it is forgotten; 0 while it is held
}

func (l programLock) overlaps(scopes ...Scope) bool {
	return slices.ContainsFunc(l.scopes, func(s Scope) bool { return slices.ContainsFunc(scopes, s.Overlaps) })
}

// programLocks are the held and the expired locks of programs.
type programLocks map[RequestID]programLock

// granted notes that c is held. The expired locks in it are thereby regained or taken.
func (p programLocks) granted(now time.Duration, c *Claim) {
	maps.DeleteFunc(p, func(_ RequestID, l programLock) bool {
		return l.until != 0 && (now >= l.until || c.Mode == Exclusive && l.overlaps(c.Scopes...))
	})
	if c.OfProgram() {
		p[c.Request] = programLock{node: c.Session.Node, scopes: c.Scopes}
	}
}

// ended notes that a claim has ended.
func (p programLocks) ended(now time.Duration, id RequestID, cause Cause) {
	if l, ok := p[id]; ok && cause == Expired && len(p) <= maxSpared {
		l.until = now + spareTime
		p[id] = l
	} else {
		delete(p, id)
	}
}

// returned notes that a node has opened a session.
func (p programLocks) returned(now time.Duration, node NodeID) {
	for id, l := range p {
		if l.node == node {
			l.until = min(l.until, now+regainTime)
			p[id] = l
		}
	}
}

// spare narrows the tree that c desires, so that it has no lock that c does not ask for, and reports whether that is a
// change. The held locks of other nodes count too, because they may expire while c is queued.
func (p programLocks) spare(c *Acquire) bool {
	if len(p) == 0 || c.Desired.Kind != Tree {
		return false
	}
	before := c.Desired
	c.Desired, _ = widestTree(before.Path, deepestDesired(c), func(tree Scope) bool {
		for _, l := range p {
			if (l.until != 0 || l.node != c.Session.Node) && l.overlaps(tree) && !l.overlaps(c.Scopes...) {
				return false
			}
		}
		return true
	})
	return c.Desired != before
}

// deepestDesired returns the path of the narrowest tree that c could desire instead.
func deepestDesired(c *Acquire) string {
	if around := Around(c.Scopes); c.Desired.Covers(around) {
		return around.Path
	}
	return c.Desired.Path
}
