package locking

import (
	"maps"
	"slices"
	"time"
)

// This file lets a program continue after its lock has expired, as happens when a laptop sleeps for longer than its
// session. The node requests the lock again (Regain), and the program may go on if no other node has held it in between
// (IsContinuous). The table knows that: each exclusive claim leaves a record with its token (lastversion.go), and the
// grant names the highest of these tokens.
//
// A delegation of a tree counts as holding every lock in it. So the Server remembers the expired locks, and does not
// let a delegation widen over one. A new leader does not know them. That can cost a program its lock, but never grants
// a lock twice.

const (
	maxEnded        = 16                 // ended sessions whose range of tokens a holder remembers
	maxExpiredLocks = 1024               // expired locks of programs that a server remembers
	expiredLockLife = 4 * 24 * time.Hour // how long it remembers each: a long weekend
	// regainTime is how long the server still remembers a program's expired lock once its node has opened a new
	// session. It is short because the program may have exited, and would then never ask.
	regainTime = time.Minute
)

// Regain returns the request that takes a program's lock again after it has expired. It is refused if another node has
// the lock.
func Regain(scopes []Scope, shared bool, owner string) *Acquire {
	c := Upgrade(scopes)
	if shared {
		c = SharedByProgram(scopes, owner)
	}
	c.Wait = 0
	return c
}

// previous returns the highest token under which an earlier holder has left a version that covers one of paths, for
// Grant.Previous. It returns zero if a scope is no single path, or has no record.
func (ls *lastVersions) previous(paths []Scope) (highest Token) {
	for _, s := range paths {
		if s.Kind != OnePath || ls.newestCovering(s) == nil {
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

// endTokens moves the token range of the session that has just ended to endedSessions.
func (h *Holder) endTokens() {
	if h.tokens != (tokenRange{}) {
		h.endedSessions = append(h.endedSessions[max(len(h.endedSessions)+1-maxEnded, 0):], h.tokens)
		h.tokens = tokenRange{}
	}
}

// IsContinuous reports whether no other node has held a lock between its expiry and g, the grant for Regain. expired is
// the token under which this node held it. Any other holder would have left a token above all tokens of the session
// that expired.
func (h *Holder) IsContinuous(expired Token, g *Grant) bool {
	if g.Previous == (Token{}) || g.Token.Generation != expired.Generation {
		return false
	}
	return slices.ContainsFunc(h.endedSessions, func(r tokenRange) bool {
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

// granted records that c is held. It forgets the expired locks that c overlaps if c is exclusive, because they are now
// reacquired or taken by another node, and those whose time is over.
func (p programLocks) granted(now time.Duration, c *Claim) {
	maps.DeleteFunc(p, func(_ RequestID, l programLock) bool {
		return l.until != 0 && (now >= l.until || c.Mode == Exclusive && l.overlaps(c.Scopes...))
	})
	if c.OfProgram() {
		p[c.Request] = programLock{node: c.Session.Node, scopes: c.Scopes}
	}
}

// ended forgets a program's lock, unless it has expired and may be reacquired.
func (p programLocks) ended(now time.Duration, id RequestID, cause Cause) {
	if l, ok := p[id]; ok && cause == Expired && len(p) <= maxExpiredLocks {
		l.until = now + expiredLockLife
		p[id] = l
	} else {
		delete(p, id)
	}
}

// returned shortens the time for which the expired locks of a node's programs are remembered, because the node has
// opened a new session.
func (p programLocks) returned(now time.Duration, node NodeID) {
	for id, l := range p {
		if l.node == node {
			l.until = min(l.until, now+regainTime)
			p[id] = l
		}
	}
}

// narrowDesired shrinks c.Desired, the tree to which the delegation may be widened, until it contains no program's
// expired lock that c does not ask for, and reports whether it has changed. The held locks of other nodes count too,
// because they may expire while c is queued.
func (p programLocks) narrowDesired(c *Acquire) bool {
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

// deepestDesired returns the path of the narrowest tree to which c.Desired can shrink and still cover c's scopes.
func deepestDesired(c *Acquire) string {
	if around := Around(c.Scopes); c.Desired.Covers(around) {
		return around.Path
	}
	return c.Desired.Path
}
