package locking

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"
)

// This file has the Holder, which is a node's client of the lock table, and the methods that request, use and release
// locks. holdersend.go sends its requests, and holderreceive.go handles the leader's messages.
//
// A Holder opens a session, and extends its lease by KeepAlives. If the lease runs out, the claims stay, but none that
// depends on the session is valid until the leader answers again. If the leader answers that the session is over, those
// claims are lost, and the Holder opens a new session.
//
// The Holder has a holding for each of its claims, which passes through these states:
//
//	requested  index is 0: the table has not answered yet
//	queued     index is set, and token is zero
//	held       token is set
//	recalled   recalled is set: no new use may begin in those scopes (recall.go)
//	releasing  releasing is set: the caller is looking up the last versions, and will call Give
//
// A holding is dropped before its End is sent, so the node never relies on a claim that the table may have ended at its
// request. Each KeepAlive carries a digest of the holdings. If that differs from the table's, the leader sends its
// list, which repairs the effect of any lost message.

const (
	// hysteresis is how long a node does not widen its delegations over a scope that was recalled from it. Otherwise
	// two nodes that edit in one directory would keep recalling all of it from each other.
	hysteresis = 30 * time.Second

	maxRecent      = 64  // recalled scopes to remember
	maxDelegations = 512 // delegations that a node keeps after use
)

// A Holder is one node's side of the protocol: its session, its claims and their uses. It produces messages for the
// current leader and events for its caller. It is not safe for concurrent use, and that includes Use.
//
// Times must come from a clock that keeps running during suspend (CLOCK_BOOTTIME). A lease is counted from before it
// was requested. After a gap between calls of Tick, nothing is trusted until the leader answers again.
type Holder struct {
	node   NodeID
	host   string
	length time.Duration
	newID  func() RequestID

	now      time.Duration
	lastTick time.Duration
	leaseEnd time.Duration // end of the session's lease; 0 if there is none
	resumed  time.Duration // when a suspend that the clock has not counted was last noticed

	session Session // epoch 0 if there is none
	opening uint64  // number of the pending Open request, or 0
	closed  bool    // Close was called, so no further session is opened

	number          uint64
	sent            [sentKept]sending
	lastKeepAlive   time.Duration // when a KeepAlive was last sent
	unansweredSince time.Duration // when the oldest unanswered KeepAlive was sent, or 0
	requests        map[uint64]*outgoing
	claims          map[RequestID]*holding
	byScope         map[Scope]*holding // held claims by scope, for Use
	uses            map[Scope]*use
	recentRecalls   []recentRecall
	highestIndex    uint64 // the highest log index that a leader has reported in this session
	recallCount     int    // number of this node's claims that are being recalled

	idleAt        time.Duration // when to check next for idle delegations, or 0
	tokens        tokenRange    // the range of the tokens granted in the current session
	endedSessions []tokenRange  // the same range for each of the last sessions that have ended

	loans        []*Loan       // what is lent to nearby nodes, oldest first
	unknownUntil time.Duration // after a loan expired, this node may lack the newest versions until then

	out    []Message
	events []Event
}

// A recentRecall is a scope that was recalled, and that this node leaves out of its wide requests for a while.
type recentRecall struct {
	scope Scope
	until time.Duration
}

// A holding is what this node knows of one of its claims, from the request until the claim ends.
type holding struct {
	*Acquire
	scopes, except []Scope
	token          Token         // zero if not held
	index          uint64        // log index of the table's last answer about it; 0 until the first
	requestedAt    time.Duration // when it was first requested in this session
	deadline       time.Duration // end of its TTL; 0 if none is known
	recalled       []Scope       // scopes that were recalled, in which no new use may begin
	recalledAt     time.Duration // when the recall began
	releasing      []Scope       // the recalled scopes whose last versions the caller is looking up
	absorbed       []Token       // tokens of delegations that were merged into this one
	releaseWhole   bool          // the whole claim is to be released
	free           bool          // it is bound to no session and has a known deadline, so it needs no lease
	// dedicated marks a claim that was requested for a single long use, such as a program's lock (uses.go). Holder.Use
	// begins no other use under it.
	dedicated bool

	used      []Scope       // the paths that it was used for, oldest first
	usedAt    time.Duration // when its last use began
	remnantOf *holding      // the idle delegation that this smaller one replaces once it is granted
}

// covers reports whether all of s is in k.
func (k *holding) covers(s Scope) bool {
	return anyCovers(k.scopes, s) && !slices.ContainsFunc(k.except, s.Overlaps)
}

// continuesToken reports whether k was granted with token, or has replaced the claim that was.
func (k *holding) continuesToken(token Token) bool {
	return k.token == token || slices.Contains(k.absorbed, token)
}

// An Event is a notification from a Holder to its caller.
type Event struct {
	What    EventKind
	Request RequestID
	Result  *Result // for Got, Waiting, Refusal and Ended
	Cause   Cause   // for Lost
	Scopes  []Scope // for Give: the scopes to release
	Holding Holding // for Got, Give and Lost: the claim concerned
	By      string  // for Lost: who forced it, and why; for Refusal: Deadlock, or empty
}

// An EventKind says what happened to a request or to the session.
type EventKind uint8

// The kinds of events.
const (
	Got          EventKind = iota // the claim is granted; if it is a delegation, call EndUse for each scope
	Waiting                       // the claim is queued behind another
	Refusal                       // the request was refused, or has left the queue without a grant
	Lost                          // the claim is no longer held: its token is outranked by the next holder's
	Give                          // recalled scopes are out of use: call Give with their versions
	SessionValid                  // the leader answered: held claims are valid
	SessionLost                   // the session ended, with the claims bound to it
	Ended                         // an End was answered; if the claim had already ended, Result says how
	Extended                      // a Renew restarted the TTL, also of another node's free claim; otherwise Lost
)

// NewHolder returns a holder without a session. newID must return globally unique IDs.
func NewHolder(node NodeID, host string, length time.Duration, now time.Duration, newID func() RequestID) *Holder {
	first := newID()
	return &Holder{
		node: node, host: host, length: length, newID: newID, now: now, lastTick: now,
		requests: make(map[uint64]*outgoing), claims: make(map[RequestID]*holding), byScope: make(map[Scope]*holding), uses: make(map[Scope]*use),
		// Start at a random number, so that answers to an earlier process are not mistaken for answers to this one.
		number: uint64(binary.BigEndian.Uint32(first[:])) << 31,
	}
}

// LeaseValid reports whether the session's lease is valid now.
func (h *Holder) LeaseValid(now time.Duration) bool {
	return now < h.leaseEnd && now-h.lastTick <= h.length/3
}

// Session returns the session. Its epoch is 0 if there is none.
func (h *Holder) Session() Session { return h.session }

// valid reports whether k is held and has not expired.
func (h *Holder) valid(k *holding, now time.Duration) bool {
	if k.token == (Token{}) || k.deadline != 0 && now >= k.deadline {
		return false
	}
	return k.free || h.LeaseValid(now)
}

// Valid returns the token of a request's claim, and reports whether the claim is held and valid.
func (h *Holder) Valid(now time.Duration, id RequestID) (Token, bool) {
	k := h.claims[id]
	if k == nil || !h.valid(k, now) {
		return Token{}, false
	}
	return k.token, true
}

// Use starts a use of a path or tree under a claim that this node holds, without sending a message. If it succeeds, the
// caller must call EndUse. If no claim covers s, or s is being recalled, it returns false: call Ask then.
func (h *Holder) Use(now time.Duration, s Scope) (Token, bool) {
	k := h.usable(now, s)
	if k == nil {
		return Token{}, false
	}
	h.beginUse(s, k.token)
	k.noteUse(now, s)
	return k.token, true
}

// usable returns a holding under which s may be used.
func (h *Holder) usable(now time.Duration, s Scope) *holding {
	if k := h.byScope[s]; k != nil && h.allows(now, k, s) {
		return k
	}
	if s.Kind == Name {
		return nil
	}
	for path := s.Path; ; path = parentDir(path) {
		if k := h.byScope[Scope{Tree, path}]; k != nil && h.allows(now, k, s) {
			return k
		}
		if path == "" {
			return nil
		}
	}
}

// allows reports whether a new use of s may begin under k, one of whose scopes covers s.
func (h *Holder) allows(now time.Duration, k *holding, s Scope) bool {
	return h.valid(k, now) && k.Mode == Exclusive && !h.lent(s) &&
		!slices.ContainsFunc(k.except, s.Overlaps) && !slices.ContainsFunc(k.recalled, s.Overlaps)
}

// Check reports whether this node still has a valid lock on s that continues token, the token under which a use of s
// began. If not, another node may have locked s meanwhile.
func (h *Holder) Check(now time.Duration, s Scope, token Token) bool {
	return h.continues(s, token, func(k *holding) bool { return h.valid(k, now) })
}

// continues reports whether this node has held s without a break since the grant of token: it has a claim that covers s
// and satisfies ok, and that was granted with token or has replaced the claim that was.
func (h *Holder) continues(s Scope, token Token, ok func(*holding) bool) bool {
	// Try the claim that was made for this use alone first, which saves a search among possibly thousands.
	if u := h.uses[s]; u != nil && u.dedicated != nil && u.dedicated.continuesToken(token) && ok(u.dedicated) {
		return true
	}
	for _, k := range h.claims {
		if k.continuesToken(token) && ok(k) && k.covers(s) {
			return true
		}
	}
	return false
}

// Ask requests the widest possible delegation around the sorted scopes. The Got event starts a use of each scope.
func (h *Holder) Ask(now time.Duration, scopes []Scope, wait time.Duration) (RequestID, error) {
	c := &Acquire{Scopes: scopes, Delegation: true, Wait: wait}
	c.Desired = h.desired(now, scopes)
	return h.Lock(now, c)
}

// desired returns the tree to which a delegation of scopes may be widened: the widest around them that overlaps no
// recently recalled scope. It returns the zero Scope if there is none.
func (h *Holder) desired(now time.Duration, scopes []Scope) Scope {
	common, ok := commonTree(scopes)
	if !ok {
		return Scope{}
	}
	h.recentRecalls = slices.DeleteFunc(h.recentRecalls, func(r recentRecall) bool { return now >= r.until })
	widest, _ := widestTree("", common.Path, func(s Scope) bool {
		return !slices.ContainsFunc(h.recentRecalls, func(r recentRecall) bool { return r.scope.Overlaps(s) })
	})
	return widest
}

// Lock requests c, and reports the outcome by events. It fills in c.Session, and c.Request if that is zero. A caller
// can set Request to repeat a request after a restart.
func (h *Holder) Lock(now time.Duration, c *Acquire) (RequestID, error) {
	h.now = now
	if c.Request == (RequestID{}) {
		c.Request = h.newID()
	}
	c.Session = Session{h.node, max(h.session.Epoch, 1)}
	if _, err := Encode(c); err != nil {
		return c.Request, err
	}
	if len(h.claims) >= maxNodeClaims {
		return c.Request, fmt.Errorf("lock %v: this node already has %d locks", c.Scopes[0], len(h.claims))
	}
	if h.claims[c.Request] == nil {
		k := &holding{Acquire: c, scopes: c.Scopes}
		h.claims[c.Request] = k
		if h.session.Epoch != 0 {
			h.askFor(k)
		}
	}
	return c.Request, nil
}

// askFor sends the leader the request for the claim k, in the current session.
func (h *Holder) askFor(k *holding) {
	k.Session, k.requestedAt = h.session, h.now
	h.request(k.Acquire)
}

// HighestIndex returns the highest log index that a leader has reported in this session. Call it before looking up the
// versions to pass to Unlock or Give.
func (h *Holder) HighestIndex() uint64 { return h.highestIndex }

// Unlock releases or cancels a claim of this node, or any node's claim that is bound to no session. left has the
// versions that the next holder needs. seen is what HighestIndex returned before left was computed. An empty left means
// that nothing was changed under the claim.
func (h *Holder) Unlock(now time.Duration, id RequestID, left []LastVersion, seen uint64) error {
	h.now = now
	e := &End{Endings: []Ending{{Request: id, Left: h.trustedVersions(left)}}, Seen: seen}
	if _, err := Encode(e); err != nil {
		return err
	}
	if k := h.claims[id]; k != nil {
		h.drop(k)
	}
	h.request(e)
	return nil
}

// Cancel cancels a request made by Ask. If it was already granted, its uses end and the delegation is kept.
func (h *Holder) Cancel(now time.Duration, id RequestID) {
	k := h.claims[id]
	if k == nil || k.token == (Token{}) {
		_ = h.Unlock(now, id, nil, 0) // cannot fail with only an ID
		return
	}
	h.now = now
	h.EndUse(k.Acquire.Scopes...)
}

// Withdraw forgets a claim that this node does not know to be held. The claim stays in the table, because a client that
// knows the request ID may have acquired it through another node.
func (h *Holder) Withdraw(id RequestID) {
	if k := h.claims[id]; k != nil && k.token == (Token{}) {
		h.drop(k)
	}
}

// Force forcibly releases another holder's claim, if it is held under token.
func (h *Holder) Force(now time.Duration, id RequestID, token Token, by string) error {
	h.now = now
	e := &End{Endings: []Ending{{Request: id, Token: token}}, Cause: Forced, By: by}
	if _, err := Encode(e); err != nil {
		return err
	}
	h.request(e)
	return nil
}

// Renew asks to restart the TTL of a claim of this node, or of any node's claim that is bound to no session. A nonzero
// ttl replaces the TTL. An Extended event reports success. The request is not retried.
func (h *Holder) Renew(now time.Duration, id RequestID, ttl time.Duration) {
	h.now = now
	h.send(&Renew{h.nextNumber(), id, ttl})
}

// DropLease stops this node from relying on its session until the leader has answered again, and sends a KeepAlive at
// the next Tick. Call it when this node changes to another table.
func (h *Holder) DropLease() { h.leaseEnd, h.lastKeepAlive, h.unansweredSince = 0, 0, 0 }

// Resumed drops the lease after a suspend that the clock has not counted. It also ignores the answers to KeepAlives
// that were sent before now, because the session may have expired during the suspend.
func (h *Holder) Resumed(now time.Duration) {
	h.DropLease()
	h.resumed = now
}

// Close ends the session for good. Unlock held claims first, so that their versions are recorded.
func (h *Holder) Close(now time.Duration) {
	h.now, h.closed = now, true
	if h.session.Epoch != 0 {
		h.request(&Close{h.session, Closed})
	}
	h.endSession(Closed)
}

// InUse reports whether anything is in use under a delegation.
func (h *Holder) InUse() bool { return len(h.uses) > 0 }

// Held returns the held claims that are bound to this node's session.
func (h *Holder) Held() []Holding {
	var out []Holding
	for _, id := range h.sortedClaims() {
		if k := h.claims[id]; k.token != (Token{}) && !k.Free {
			out = append(out, k.holding())
		}
	}
	return out
}

// Holding returns the claim of a request, or false if this node does not hold it.
func (h *Holder) Holding(id RequestID) (Holding, bool) {
	if k := h.claims[id]; k != nil && k.token != (Token{}) {
		return k.holding(), true
	}
	return Holding{}, false
}

// A Holding is a claim that a node holds, or has held.
type Holding struct {
	Request    RequestID
	Scopes     []Scope
	Mode       Mode
	Token      Token
	Delegation bool
	Owner, Why string // empty for a claim made before the node restarted
}

// ForUse reports whether the claim is internal: the node has made it for a program's lock, for a scope that it was
// already using, or to keep the last used paths of an idle delegation.
func (h Holding) ForUse() bool {
	return h.Delegation && h.Why != "" || h.Mode == Shared && h.Why == WhyProgram
}

func (k *holding) holding() Holding {
	return Holding{k.Request, k.scopes, k.Mode, k.token, k.Delegation, k.Owner, k.Why}
}

// Refresh repeats the request for a queued claim. The claim keeps its place, and the answer names its current blocker.
func (h *Holder) Refresh(now time.Duration, id RequestID) {
	h.now = now
	if k := h.claims[id]; k != nil && k.index != 0 && k.token == (Token{}) && !h.hasPendingRequest(id) {
		h.request(k.Acquire)
	}
}
