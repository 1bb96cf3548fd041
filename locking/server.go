package locking

import (
	"maps"
	"slices"
	"time"
)

const (
	// resendInterval is how long the server and the holder wait for an answer before they resend a message.
	resendInterval = time.Second
	// For a claim with a TTL above agedTTL, the remaining time is logged every sixteenth of the TTL, clamped to between
	// minAge and maxAge. The claim thus expires despite leader changes, unless every leader lasts less than that
	// interval.
	agedTTL = 2 * time.Minute
	minAge  = time.Minute
	maxAge  = 10 * time.Minute
)

// lease returns how long a holder may rely on a session of the given length, counted from before its request. grace
// returns how long the server waits before it expires the session. The difference allows for clock drift.
func lease(length time.Duration) time.Duration { return length - length/8 }
func grace(length time.Duration) time.Duration { return length + length/8 }

// paddedTTL returns how long the server lets a claim with the given TTL last, by its own clock.
func paddedTTL(ttl time.Duration) time.Duration { return ttl + ttl/100 }

// A Server is the leader's side of the protocol. It receives the nodes' messages, detects expiry, and produces commands
// for the log and messages for the nodes. Its state is not replicated: a new Server restarts the timer of every session
// and claim. It is not safe for concurrent use.
//
// Create one when the node has become leader and its table has applied all earlier commits. Pass it every table change,
// message and result. Call Tick after these, and at the time that Next returns. Times must come from a clock that keeps
// running during suspend.
type Server struct {
	table    *Table
	now      time.Duration
	sessions map[NodeID]*sessionState
	timers   map[RequestID]*timer
	recalls  map[RequestID]recalling     // delegations that block another claim
	waits    map[RequestID]bool          // queued claims
	ahead    map[RequestID]time.Duration // those that may overtake others: when an End was last proposed for them, or 0
	pending  map[requestKey]bool         // requests that were proposed and are not answered yet
	renewals map[RequestID]requestKey    // to be answered once the new TTL is in the log
	remnants map[RequestID]int           // of idle delegations: see maxCramped
	stuck    []*stuckProgram
	programs programLocks
	changes  []Change
	out      Out
}

// An Out is the work that a Server asks its caller to do.
type Out struct {
	Propose []Proposal
	Send    []Envelope
}

// A Proposal is a command for the log. Pass its outcome to Server.Done.
type Proposal struct {
	Command []byte
	from    requestKey
}

// A Envelope is a message to a node. If Verify is set, it may be sent only after a quorum has confirmed that this node
// is still the leader, in a round that began after the request arrived.
type Envelope struct {
	To      NodeID
	Message Message
	Verify  bool
}

// requestKey identifies a holder's message.
type requestKey struct {
	node   NodeID
	number uint64
}

// sessionState is the server's state for one session.
type sessionState struct {
	epoch   uint64
	length  time.Duration
	last    time.Duration // when it was last kept alive
	number  uint64        // of the last message received
	closing time.Duration // when its Close was last proposed, or 0

	unanswered map[RequestID]recalling // the recalls since its last message
}

// A timer tracks the TTL of a held claim, the wait limit of a queued one, or the end of a removed node's claim.
type timer struct {
	cause    Cause
	deadline time.Duration
	proposed time.Duration // when its End was last proposed, or 0
	aged     time.Duration // when its remaining time was last proposed in an Age, or 0
}

// A recalling is the last recall sent for a delegation. needed is empty if none was sent yet.
type recalling struct {
	at     time.Duration
	needed []Scope // sorted
}

// asks reports whether the recall included all of needed.
func (r recalling) asks(needed []Scope) bool {
	return !slices.ContainsFunc(needed, func(n Scope) bool {
		_, found := slices.BinarySearchFunc(r.needed, n, Scope.Compare)
		return !found
	})
}

// NewServer returns a server of t on a node that has just become leader.
func NewServer(t *Table, now time.Duration) *Server {
	k := &Server{table: t, now: now}
	k.begin()
	return k
}

// begin resets the server and restarts all timers.
func (k *Server) begin() {
	k.sessions = make(map[NodeID]*sessionState)
	k.timers = make(map[RequestID]*timer)
	k.recalls = make(map[RequestID]recalling)
	k.waits = make(map[RequestID]bool)
	k.ahead = make(map[RequestID]time.Duration)
	k.pending = make(map[requestKey]bool)
	k.renewals = make(map[RequestID]requestKey)
	k.remnants = make(map[RequestID]int)
	k.programs = make(programLocks)
	k.changes = nil
	for _, o := range k.table.owners {
		if o.epoch != 0 {
			k.sessions[o.node] = &sessionState{epoch: o.epoch, length: o.length, last: k.now}
		}
	}
	for _, c := range k.table.sortedClaims() {
		k.arm(&c.Claim)
		if c.Held {
			k.recall(c)
			k.noteRemnants(c)
			k.programs.granted(k.now, &c.Claim)
		} else {
			k.queued(&c.Claim)
		}
	}
}

// arm starts the timer of a claim.
func (k *Server) arm(c *Claim) {
	switch {
	case c.Held && c.TTL > 0:
		k.timers[c.Request] = &timer{cause: Expired, deadline: k.now + paddedTTL(c.Remaining)}
	case !c.Held && c.Wait > 0:
		k.timers[c.Request] = &timer{cause: TimedOut, deadline: k.now + c.Wait}
	default:
		delete(k.timers, c.Request)
	}
}

// recall marks c as a candidate for recall if it is a held delegation. Tick checks whether it blocks another claim.
func (k *Server) recall(c *claim) {
	if _, marked := k.recalls[c.Request]; c.Held && c.Delegation && !marked {
		k.recalls[c.Request] = recalling{at: k.now}
	}
}

// recallAgain makes the next Tick resend a node's recalls, because the node may just have become reachable.
func (k *Server) recallAgain(from NodeID) {
	for id := range k.recalls {
		if c := k.table.claims[id]; c != nil && c.Session.Node == from {
			k.recalls[id] = recalling{at: k.now}
		}
	}
}

// Changed queues a table change for the next Tick. It is called inside Table.Apply, so it does not read the table.
func (k *Server) Changed(c Change) { k.changes = append(k.changes, c) }

// Receive handles a message from a node. It ignores messages that only keepers send.
func (k *Server) Receive(now time.Duration, from NodeID, m Message) {
	k.now = now
	switch m := m.(type) {
	case *Request:
		k.heardOf(from, m.Number)
		k.request(from, m)
	case *KeepAlive:
		k.heardOf(from, m.Number)
		k.keepAlive(from, m)
	case *Renew:
		k.heardOf(from, m.Number)
		k.renew(from, m)
	case *WaitReport:
		if m.Wants.check() == nil {
			k.noteWaitReport(from, m)
		}
	}
}

func (k *Server) heardOf(from NodeID, number uint64) {
	if s := k.sessions[from]; s != nil {
		s.number = number
		clear(s.unanswered)
	}
}

func (k *Server) send(to NodeID, m Message, verify bool) {
	k.out.Send = append(k.out.Send, Envelope{to, m, verify})
}

func (k *Server) propose(c Command, from requestKey) {
	b, err := Encode(c)
	if err != nil {
		return // we built it, so a retry would fail too
	}
	k.out.Propose = append(k.out.Propose, Proposal{b, from})
}

func (k *Server) request(from NodeID, m *Request) {
	key := requestKey{from, m.Number}
	if k.pending[key] {
		return
	}
	c, err := decodeCommand(m.Command)
	if err != nil || !k.may(from, c) {
		r := deny(Invalid)
		k.send(from, &Answer{m.Number, k.table.index, r.encode()}, false)
		return
	}
	a, acquires := c.(*Acquire)
	if acquires && k.isExpiring(a.Session) {
		return // it is resent
	}
	k.pending[key] = true
	if acquires && k.programs.spare(a) {
		k.propose(a, key)
		return
	}
	k.out.Propose = append(k.out.Propose, Proposal{m.Command, key})
}

// isExpiring reports whether the next Tick ends a session, as after a sleep of this node. Its holder might never learn
// the token of a last grant, and would take that for another node's: see Holder.IsContinuous.
func (k *Server) isExpiring(of Session) bool {
	s := k.sessions[of.Node]
	return s != nil && s.epoch == of.Epoch && s.closing == 0 && k.now >= s.last+grace(s.length)
}

// may reports whether a node is allowed to request c. It may act on its own session and claims, end free claims, and
// force the release of any claim.
func (k *Server) may(from NodeID, c Command) bool {
	switch c := c.(type) {
	case *Open:
		return c.Node == from
	case *Close:
		return c.Session.Node == from && c.Cause == Closed
	case *Acquire:
		return c.Session.Node == from
	case *Narrow:
		return c.Session.Node == from
	case *End:
		for _, e := range c.Endings {
			o := k.table.claims[e.Request]
			if c.Cause != Forced && o != nil && o.Session.Epoch != 0 && o.Session.Node != from {
				return false
			}
		}
		return c.Cause == Released || c.Cause == Forced || c.Cause == Abandoned
	}
	return false
}

func (k *Server) keepAlive(from NodeID, m *KeepAlive) {
	s := k.sessions[from]
	if m.Session.Node != from {
		return
	}
	if s == nil || s.epoch != m.Session.Epoch {
		k.send(from, &Alive{m.Number, m.Session, true}, true)
		return
	}
	if s.closing != 0 {
		return // its Close has been proposed, so the lease must not be extended
	}
	s.last = k.now
	k.recallAgain(from)
	k.send(from, &Alive{m.Number, m.Session, false}, true)
	if o := k.table.owners[from]; o != nil && o.digest() != m.Digest {
		k.send(from, o.state(k.table.index), false)
	}
}

func (o *owner) digest() (d uint64) {
	for _, c := range o.claims {
		d ^= digest(c.Request, c.Token)
	}
	return d
}

func (o *owner) state(index uint64) *State {
	m := &State{Session: o.session(), Index: index}
	room := maxStateBytes
	for _, c := range o.claims {
		s := ClaimState{Request: c.Request, Token: c.Token}
		for _, u := range c.Scopes {
			if room -= len(u.Path) + 4; c.Session.Epoch != 0 || room < 0 {
				break
			}
			s.Free, s.Mode = append(s.Free, u), c.Mode
		}
		m.Claims = append(m.Claims, s)
	}
	return m
}

func (k *Server) renew(from NodeID, m *Renew) {
	c, t := k.table.claims[m.Request], k.timers[m.Request]
	if c == nil || !c.Held || t == nil || t.proposed != 0 || c.Session.Epoch != 0 && c.Session.Node != from {
		k.send(from, &Renewed{Number: m.Number, Request: m.Request}, true)
		return
	}
	if m.TTL != 0 && m.TTL != c.TTL {
		t.deadline = max(t.deadline, k.now+paddedTTL(m.TTL))
		k.renewals[m.Request] = requestKey{from, m.Number}
		k.propose(&Extend{m.Request, m.TTL}, requestKey{})
		return
	}
	t.deadline = k.now + paddedTTL(c.TTL)
	if c.Remaining == c.TTL {
		k.send(from, &Renewed{m.Number, m.Request, c.TTL}, true)
		return
	}
	// The next leader would start with the lower remaining time in the log. Log the full TTL before confirming it.
	k.renewals[m.Request] = requestKey{from, m.Number}
	k.propose(&Age{[]Remaining{{m.Request, c.TTL}}}, requestKey{})
}

// Done passes the table's result for a proposal to the server. result is nil if the outcome is unknown.
func (k *Server) Done(now time.Duration, p Proposal, result []byte) {
	k.now = now
	if p.from == (requestKey{}) {
		return
	}
	delete(k.pending, p.from)
	if result != nil {
		k.send(p.from.node, &Answer{p.from.number, k.table.index, result}, false)
		k.recallAgain(p.from.node) // a recall may have overtaken this grant and been ignored
	}
}

// Tick does the work that is due, and returns the output collected since the last call.
func (k *Server) Tick(now time.Duration) Out {
	k.now = now
	changes := k.changes
	k.changes = nil
	for _, c := range changes {
		k.follow(c)
	}
	k.endSessions()
	k.endClaims()
	k.makeWay()
	k.sendRecalls()
	out := k.out
	k.out = Out{}
	return out
}

// follow updates the server for a change of the table.
func (k *Server) follow(c Change) {
	id, node := c.Claim.Request, c.Claim.Session.Node
	switch c.What {
	case TableRestored:
		k.begin()
	case SessionOpened:
		k.programs.returned(k.now, node)
		if o := k.table.owners[node]; o != nil {
			k.sessions[node] = &sessionState{epoch: o.epoch, length: o.length, last: k.now}
		}
	case SessionEnded:
		if s := k.sessions[node]; s != nil && s.epoch == c.Claim.Session.Epoch {
			delete(k.sessions, node)
		}
	case ClaimQueued:
		k.queued(&c.Claim)
		k.arm(&c.Claim)
		k.recallFor(&c.Claim)
	case ClaimGranted:
		k.arm(&c.Claim)
		k.programs.granted(k.now, &c.Claim)
		if o := k.table.claims[id]; o != nil {
			k.recall(o)
			k.noteRemnants(o)
			if k.waits[id] {
				k.sendGrant(o)
			}
		}
		delete(k.waits, id)
	case ClaimAged:
		k.aged(id)
	case ClaimEnded:
		delete(k.timers, id)
		delete(k.recalls, id)
		delete(k.waits, id)
		delete(k.renewals, id)
		delete(k.remnants, id)
		k.programs.ended(k.now, id, c.Cause)
		if c.Cause != Released && c.Cause != Abandoned || c.Claim.Session.Epoch == 0 {
			k.send(node, &Gone{id, c.Claim.Token, c.Cause, c.By}, false)
		}
	}
}

// sendGrant notifies c's node that c, which was queued, is now granted.
func (k *Server) sendGrant(c *claim) {
	m := &ClaimUpdate{Request: c.Request, Index: k.table.index}
	if s := k.sessions[c.Session.Node]; s != nil {
		m.Number = s.number
	}
	if t := k.timers[c.Request]; t != nil && c.TTL > 0 {
		m.Remaining = max(t.deadline-k.now-(paddedTTL(c.TTL)-c.TTL), 0)
	}
	r := k.table.answer(c)
	m.Result = r.encode()
	k.send(c.Session.Node, m, false)
}

// recallFor marks the delegations that overlap the queued claim c for recall.
func (k *Server) recallFor(c *Claim) {
	for _, s := range c.Scopes {
		k.table.places.overlapping(s, heldOnes, func(o *claim) bool {
			k.recall(o)
			return true
		})
	}
}

// aged answers the renewal that was waiting for the claim's TTL to be logged.
func (k *Server) aged(id RequestID) {
	a, ok := k.renewals[id]
	c, t := k.table.claims[id], k.timers[id]
	if !ok || c == nil || c.Remaining != c.TTL {
		return
	}
	delete(k.renewals, id)
	if t != nil && t.proposed == 0 {
		t.deadline = k.now + paddedTTL(c.TTL)
		k.send(a.node, &Renewed{a.number, id, c.TTL}, true)
	}
}

func (k *Server) sendRecalls() {
	for _, id := range slices.SortedFunc(maps.Keys(k.recalls), compareIDs) {
		c := k.table.claims[id]
		if c == nil || !c.Held {
			delete(k.recalls, id)
			continue
		}
		needed := k.table.needed(c)
		switch {
		case len(needed) == 0:
			delete(k.recalls, id)
		case k.now >= k.recalls[id].at+resendInterval || !k.recalls[id].asks(needed):
			k.recalls[id] = recalling{k.now, needed}
			if s := k.sessions[c.Session.Node]; s != nil {
				s.noteRecall(k.now, id, needed)
			}
			k.send(c.Session.Node, &Recall{id, c.Token, needed}, false)
		}
	}
}

// needed returns the scopes of the delegation c that other claims wait for. If there are more than maxNeeded, it
// returns the whole folder, so that all of c is released.
func (t *Table) needed(c *claim) []Scope {
	var out []Scope
	t.searches++
	search := t.searches
	for _, s := range c.Scopes {
		t.places.overlapping(s, waitingOnes, func(o *claim) bool {
			if o.marked == search || c.passes(o) {
				return true
			}
			o.marked = search
			for _, u := range o.Scopes {
				if !c.excludes(u) && slices.ContainsFunc(c.Scopes, u.Overlaps) {
					out = append(out, u)
				}
			}
			return len(out) <= maxNeeded
		})
	}
	slices.SortFunc(out, Scope.Compare)
	if out = slices.Compact(out); len(out) > maxNeeded {
		return []Scope{{Kind: Tree}}
	}
	return out
}

// Next returns the latest time at which Tick must be called.
func (k *Server) Next() time.Duration {
	next := k.now + MaxLength
	for _, s := range k.sessions {
		next = min(next, max(s.last+grace(s.length), s.closing+resendInterval))
	}
	for id, t := range k.timers {
		due := t.deadline
		if c := k.table.claims[id]; c != nil {
			due = min(due, k.ageAt(c, t))
		}
		if t.proposed != 0 {
			due = t.proposed + resendInterval
		}
		next = min(next, due)
	}
	for _, proposed := range k.ahead {
		if proposed != 0 {
			next = min(next, proposed+resendInterval)
		}
	}
	for _, r := range k.recalls {
		next = min(next, r.at+resendInterval)
	}
	return max(next, k.now)
}
