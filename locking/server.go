package locking

import (
	"maps"
	"slices"
	"time"
)

// This file has the Server, which does for the Table what needs a clock or a message. It runs only on the leader:
//
//   - It checks the nodes' requests, proposes them for the log, and returns the results.
//   - It answers KeepAlives and renewals, and proposes the expiry of sessions, TTLs and waits (server_expiry.go).
//   - It follows the table's changes, notifies nodes of late grants and of ended claims, and recalls the delegations
//     for which other claims wait.
//
// Two rules keep a node from relying on a lock that has expired. An answer that extends a lease or a TTL is sent only
// after a quorum has confirmed this leader (Envelope.Verify), because a deposed leader may not know of its successor.
// And once an expiry has been proposed, the session or claim is not extended any more.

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
	recalls  map[RequestID]sentRecall // delegations that block another claim
	waits    map[RequestID]bool       // queued claims
	// secondClaims has the queued claims whose node may already hold the scope, and which may therefore overtake others
	// (queuejump.go). The value is when the server last proposed to end the waits ahead of the claim, or 0.
	secondClaims map[RequestID]time.Duration
	pending      map[requestKey]bool      // requests that were proposed and are not answered yet
	renewals     map[RequestID]requestKey // Renew messages to answer once the new TTL is in the log
	remnants     map[RequestID]int        // how often the rest of an idle delegation was in the way: see idle.go
	stuck        []*stuckProgram
	programs     programLocks
	changes      []Change
	out          Out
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

// An Envelope is a message to a node. If Verify is set, it may be sent only after a quorum has confirmed that this node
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

// sessionState is what the leader knows of one node's session beyond the table: its timer, and its unanswered recalls.
type sessionState struct {
	epoch   uint64
	length  time.Duration
	last    time.Duration // when it was last kept alive
	number  uint64        // of the last message received
	closing time.Duration // when its Close was last proposed, or 0

	unanswered map[RequestID]sentRecall // the recalls sent to the node since its last message

	nextDescribed int // the claim at which the next State resumes listing scopes: see owner.state
}

// A timer tracks the TTL of a held claim, the wait limit of a queued one, or the end of a removed node's claim.
type timer struct {
	cause    Cause
	deadline time.Duration
	proposed time.Duration // when its End was last proposed, or 0
	aged     time.Duration // when its remaining time was last proposed in an Age, or 0
}

// A sentRecall is the last recall sent for a delegation. needed is empty if none was sent yet.
type sentRecall struct {
	at     time.Duration
	needed []Scope // sorted
}

// includes reports whether the recall included all of needed.
func (r sentRecall) includes(needed []Scope) bool {
	return !slices.ContainsFunc(needed, func(n Scope) bool {
		_, found := slices.BinarySearchFunc(r.needed, n, Scope.Compare)
		return !found
	})
}

// NewServer returns a server of t on a node that has just become leader.
func NewServer(t *Table, now time.Duration) *Server {
	k := &Server{table: t, now: now}
	k.reset()
	return k
}

// reset rebuilds the server's state from the table, and restarts all timers.
func (srv *Server) reset() {
	srv.sessions = make(map[NodeID]*sessionState)
	srv.timers = make(map[RequestID]*timer)
	srv.recalls = make(map[RequestID]sentRecall)
	srv.waits = make(map[RequestID]bool)
	srv.secondClaims = make(map[RequestID]time.Duration)
	srv.pending = make(map[requestKey]bool)
	srv.renewals = make(map[RequestID]requestKey)
	srv.remnants = make(map[RequestID]int)
	srv.programs = make(programLocks)
	srv.changes = nil
	for _, o := range srv.table.owners {
		if o.epoch != 0 {
			srv.sessions[o.node] = &sessionState{epoch: o.epoch, length: o.length, last: srv.now}
		}
	}
	for _, c := range srv.table.sortedClaims() {
		srv.startTimer(&c.Claim)
		if c.Held {
			srv.markForRecall(c)
			srv.noteRemnants(c)
			srv.programs.granted(srv.now, &c.Claim)
		} else {
			srv.queued(&c.Claim)
		}
	}
}

// startTimer starts the timer of a claim.
func (srv *Server) startTimer(c *Claim) {
	switch {
	case c.Held && c.TTL > 0:
		srv.timers[c.Request] = &timer{cause: Expired, deadline: srv.now + paddedTTL(c.Remaining)}
	case !c.Held && c.Wait > 0:
		srv.timers[c.Request] = &timer{cause: TimedOut, deadline: srv.now + c.Wait}
	default:
		delete(srv.timers, c.Request)
	}
}

// markForRecall marks c as a candidate for recall if it is a held delegation. Tick checks whether it blocks another
// claim.
func (srv *Server) markForRecall(c *claim) {
	if _, marked := srv.recalls[c.Request]; c.Held && c.Delegation && !marked {
		srv.recalls[c.Request] = sentRecall{at: srv.now}
	}
}

// recallAgain makes the next Tick resend a node's recalls, because the node may just have become reachable.
func (srv *Server) recallAgain(from NodeID) {
	for id := range srv.recalls {
		if c := srv.table.claims[id]; c != nil && c.Session.Node == from {
			srv.recalls[id] = sentRecall{at: srv.now}
		}
	}
}

// Changed queues a table change for the next Tick. It is called inside Table.Apply, so it does not read the table.
func (srv *Server) Changed(c Change) { srv.changes = append(srv.changes, c) }

// Receive handles a message from a node. It ignores messages that only servers send.
func (srv *Server) Receive(now time.Duration, from NodeID, m Message) {
	srv.now = now
	switch m := m.(type) {
	case *Request:
		srv.noteMessage(from, m.Number)
		srv.request(from, m)
	case *KeepAlive:
		srv.noteMessage(from, m.Number)
		srv.keepAlive(from, m)
	case *Renew:
		srv.noteMessage(from, m.Number)
		srv.renew(from, m)
	case *WaitReport:
		if m.Wants.check() == nil {
			srv.noteWaitReport(from, m)
		}
	}
}

// noteMessage records the number of a node's latest message. Any message shows that the node is responsive, so its
// recalls no longer count as unanswered.
func (srv *Server) noteMessage(from NodeID, number uint64) {
	if s := srv.sessions[from]; s != nil {
		s.number = number
		clear(s.unanswered)
	}
}

func (srv *Server) send(to NodeID, m Message, verify bool) {
	srv.out.Send = append(srv.out.Send, Envelope{to, m, verify})
}

func (srv *Server) propose(c Command, from requestKey) {
	b, err := Encode(c)
	if err != nil {
		return // the command is invalid, so a retry would fail too
	}
	srv.out.Propose = append(srv.out.Propose, Proposal{b, from})
}

// request proposes a node's command, unless it is already pending or the node may not make it.
func (srv *Server) request(from NodeID, m *Request) {
	key := requestKey{from, m.Number}
	if srv.pending[key] {
		return
	}
	c, err := decodeCommand(m.Command)
	if err != nil || !srv.isAllowed(from, c) {
		r := deny(Invalid)
		srv.send(from, &Answer{m.Number, srv.table.index, r.encode()}, false)
		return
	}
	a, acquires := c.(*Acquire)
	if acquires && srv.isExpiring(a.Session) {
		return // the holder resends it
	}
	srv.pending[key] = true
	if acquires && srv.programs.narrowDesired(a) {
		srv.propose(a, key)
		return
	}
	srv.out.Propose = append(srv.out.Propose, Proposal{m.Command, key})
}

// isExpiring reports whether the next Tick will end a session, as after this node has slept. An Acquire of that session
// is not proposed: its holder might never learn the token of the grant, and would later mistake it for another node's
// (see Holder.IsContinuous).
func (srv *Server) isExpiring(of Session) bool {
	s := srv.sessions[of.Node]
	return s != nil && s.epoch == of.Epoch && s.closing == 0 && srv.now >= s.last+grace(s.length)
}

// isAllowed reports whether a node is allowed to request c. It may act on its own session and claims, end claims that
// are bound to no session, and force the release of any claim.
func (srv *Server) isAllowed(from NodeID, c Command) bool {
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
			o := srv.table.claims[e.Request]
			if c.Cause != Forced && o != nil && o.Session.Epoch != 0 && o.Session.Node != from {
				return false
			}
		}
		return c.Cause == Released || c.Cause == Forced || c.Cause == Abandoned
	}
	return false
}

// keepAlive extends a node's session, or answers that it is over. If the node's hash of its claims differs from the
// table's, it also sends the list of the node's claims.
func (srv *Server) keepAlive(from NodeID, m *KeepAlive) {
	s := srv.sessions[from]
	if m.Session.Node != from {
		return
	}
	if s == nil || s.epoch != m.Session.Epoch {
		srv.send(from, &Alive{m.Number, m.Session, true}, true)
		return
	}
	if s.closing != 0 {
		return // its Close has been proposed, so the lease must not be extended
	}
	s.last = srv.now
	srv.recallAgain(from)
	srv.send(from, &Alive{m.Number, m.Session, false}, true)
	if o := srv.table.owners[from]; o != nil && o.digest() != m.Digest {
		var state *State
		state, s.nextDescribed = o.state(srv.table.index, s.nextDescribed)
		srv.send(from, state, false)
	}
}

func (o *owner) digest() (d uint64) {
	for _, c := range o.claims {
		d ^= digest(c.Request, c.Token)
	}
	return d
}

// state lists the claims of o. The scopes of all those that outlive sessions may not fit into one message, so it
// describes only those from position first on that do fit, and marks the others as omitted. The holder's digest then
// still differs, and the next State continues at next.
func (o *owner) state(index uint64, first int) (m *State, next int) {
	m = &State{Session: o.session(), Index: index}
	room := maxStateBytes
	for i, c := range o.claims {
		s := ClaimState{Request: c.Request, Token: c.Token}
		switch {
		case c.Session.Epoch != 0:
		case i < first, next != 0:
			s.Omitted = true
		default:
			isFirst := room == maxStateBytes // One claim always fits, because it has fitted into a command.
			for _, u := range c.Scopes {
				room -= len(u.Path) + 4
			}
			if room >= 0 || isFirst {
				s.Free, s.Mode = c.Scopes, c.Mode
			} else {
				s.Omitted, next = true, i
			}
		}
		m.Claims = append(m.Claims, s)
	}
	return m, next
}

// renew restarts the TTL of a claim. If the log has a shorter or another TTL, the answer waits until the log has the
// new one: see aged.
func (srv *Server) renew(from NodeID, m *Renew) {
	c, t := srv.table.claims[m.Request], srv.timers[m.Request]
	if c == nil || !c.Held || t == nil || t.proposed != 0 || c.Session.Epoch != 0 && c.Session.Node != from {
		srv.send(from, &Renewed{Number: m.Number, Request: m.Request}, true)
		return
	}
	if m.TTL != 0 && m.TTL != c.TTL {
		t.deadline = max(t.deadline, srv.now+paddedTTL(m.TTL))
		srv.renewals[m.Request] = requestKey{from, m.Number}
		srv.propose(&Extend{m.Request, m.TTL}, requestKey{})
		return
	}
	t.deadline = srv.now + paddedTTL(c.TTL)
	if c.Remaining == c.TTL {
		srv.send(from, &Renewed{m.Number, m.Request, c.TTL}, true)
		return
	}
	// The next leader would start with the lower remaining time in the log. Log the full TTL before confirming it.
	srv.renewals[m.Request] = requestKey{from, m.Number}
	srv.propose(&Age{[]Remaining{{m.Request, c.TTL}}}, requestKey{})
}

// Done passes the table's result for a proposal to the server. result is nil if the outcome is unknown.
func (srv *Server) Done(now time.Duration, p Proposal, result []byte) {
	srv.now = now
	if p.from == (requestKey{}) {
		return
	}
	delete(srv.pending, p.from)
	if result != nil {
		srv.send(p.from.node, &Answer{p.from.number, srv.table.index, result}, false)
		srv.recallAgain(p.from.node) // a recall may have overtaken this grant and been ignored
	}
}

// Tick does the work that is due, and returns the output collected since the last call.
func (srv *Server) Tick(now time.Duration) Out {
	srv.now = now
	changes := srv.changes
	srv.changes = nil
	for _, c := range changes {
		srv.handleChange(c)
	}
	srv.endSessions()
	srv.endClaims()
	srv.unblockSecondClaims()
	srv.sendRecalls()
	out := srv.out
	srv.out = Out{}
	return out
}

// handleChange updates the server for a change of the table.
func (srv *Server) handleChange(c Change) {
	id, node := c.Claim.Request, c.Claim.Session.Node
	switch c.What {
	case TableRestored:
		srv.reset()
	case SessionOpened:
		srv.programs.returned(srv.now, node)
		if o := srv.table.owners[node]; o != nil {
			srv.sessions[node] = &sessionState{epoch: o.epoch, length: o.length, last: srv.now}
		}
	case SessionEnded:
		if s := srv.sessions[node]; s != nil && s.epoch == c.Claim.Session.Epoch {
			delete(srv.sessions, node)
		}
	case ClaimQueued:
		srv.queued(&c.Claim)
		srv.startTimer(&c.Claim)
		srv.recallFor(&c.Claim)
	case ClaimGranted:
		srv.startTimer(&c.Claim)
		srv.programs.granted(srv.now, &c.Claim)
		if o := srv.table.claims[id]; o != nil {
			srv.markForRecall(o)
			srv.noteRemnants(o)
			if srv.waits[id] {
				srv.sendGrant(o)
			}
		}
		delete(srv.waits, id)
	case ClaimAged:
		srv.aged(id)
	case ClaimEnded:
		delete(srv.timers, id)
		delete(srv.recalls, id)
		delete(srv.waits, id)
		delete(srv.renewals, id)
		delete(srv.remnants, id)
		srv.programs.ended(srv.now, id, c.Cause)
		if c.Cause != Released && c.Cause != Abandoned || c.Claim.Session.Epoch == 0 {
			srv.send(node, &Gone{id, c.Claim.Token, c.Cause, c.By}, false)
		}
	}
}

// sendGrant notifies c's node that c, which was queued, is now granted.
func (srv *Server) sendGrant(c *claim) {
	m := &ClaimUpdate{Request: c.Request, Index: srv.table.index}
	if s := srv.sessions[c.Session.Node]; s != nil {
		m.Number = s.number
	}
	if t := srv.timers[c.Request]; t != nil && c.TTL > 0 {
		m.Remaining = max(t.deadline-srv.now-(paddedTTL(c.TTL)-c.TTL), 0)
	}
	r := srv.table.answer(c)
	m.Result = r.encode()
	srv.send(c.Session.Node, m, false)
}

// recallFor marks the delegations that overlap the queued claim c for recall.
func (srv *Server) recallFor(c *Claim) {
	for _, s := range c.Scopes {
		srv.table.tree.overlapping(s, heldOnes, func(o *claim) bool {
			srv.markForRecall(o)
			return true
		})
	}
}

// aged answers the Renew message, if any, that was waiting for the claim's full TTL to be in the log.
func (srv *Server) aged(id RequestID) {
	a, ok := srv.renewals[id]
	c, t := srv.table.claims[id], srv.timers[id]
	if !ok || c == nil || c.Remaining != c.TTL {
		return
	}
	delete(srv.renewals, id)
	if t != nil && t.proposed == 0 {
		t.deadline = srv.now + paddedTTL(c.TTL)
		srv.send(a.node, &Renewed{a.number, id, c.TTL}, true)
	}
}

// sendRecalls recalls the delegations for which claims are queued. It repeats a recall after resendInterval, or at once
// if more scopes are wanted.
func (srv *Server) sendRecalls() {
	for _, id := range slices.SortedFunc(maps.Keys(srv.recalls), compareIDs) {
		c := srv.table.claims[id]
		if c == nil || !c.Held {
			delete(srv.recalls, id)
			continue
		}
		needed := srv.table.wantedScopes(c)
		switch {
		case len(needed) == 0:
			delete(srv.recalls, id)
		case srv.now >= srv.recalls[id].at+resendInterval || !srv.recalls[id].includes(needed):
			srv.recalls[id] = sentRecall{srv.now, needed}
			if s := srv.sessions[c.Session.Node]; s != nil {
				s.noteRecall(srv.now, id, needed)
			}
			srv.send(c.Session.Node, &Recall{id, c.Token, needed}, false)
		}
	}
}

// wantedScopes returns the scopes of the delegation c that other claims wait for. If there are more than maxNeeded, it
// returns the whole folder, so that all of c is released.
func (t *Table) wantedScopes(c *claim) []Scope {
	var out []Scope
	t.searches++
	search := t.searches
	for _, s := range c.Scopes {
		t.tree.overlapping(s, waitingOnes, func(o *claim) bool {
			if o.lastSearch == search || c.neverBlocks(o) {
				return true
			}
			o.lastSearch = search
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
func (srv *Server) Next() time.Duration {
	next := srv.now + MaxLength
	for _, s := range srv.sessions {
		next = min(next, max(s.last+grace(s.length), s.closing+resendInterval))
	}
	for id, t := range srv.timers {
		due := t.deadline
		if c := srv.table.claims[id]; c != nil {
			due = min(due, srv.ageAt(c, t))
		}
		if t.proposed != 0 {
			due = t.proposed + resendInterval
		}
		next = min(next, due)
	}
	for _, proposed := range srv.secondClaims {
		if proposed != 0 {
			next = min(next, proposed+resendInterval)
		}
	}
	for _, r := range srv.recalls {
		next = min(next, r.at+resendInterval)
	}
	return max(next, srv.now)
}
