package locking

import (
	"maps"
	"slices"
	"time"
)

// This file updates a Holder from the leader's messages. They may be late, repeated, or from a former leader, so each
// handler first checks that the message still applies. holder.go has the states.

// Receive handles a message from the current or a former leader. It ignores messages that only holders send.
func (h *Holder) Receive(now time.Duration, m Message) {
	h.now = now
	switch m := m.(type) {
	case *Answer:
		h.highestIndex = max(h.highestIndex, m.Index)
		h.handleAnswer(m)
	case *Alive:
		h.handleAlive(m)
	case *Renewed:
		h.handleRenewed(m)
	case *ClaimUpdate:
		h.highestIndex = max(h.highestIndex, m.Index)
		h.handleClaimUpdate(m)
	case *Gone:
		h.handleGone(m)
	case *Recall:
		h.recall(m)
	case *State:
		h.handleState(m)
	}
}

// handleAnswer completes the request that m answers. It ignores a repeated answer.
func (h *Holder) handleAnswer(m *Answer) {
	r := h.requests[m.Number]
	if r == nil {
		return
	}
	res, err := DecodeResult(m.Result)
	if err != nil {
		return // the request will be resent
	}
	delete(h.requests, m.Number) // Tick sends the requests that waited for this one
	switch c := r.command.(type) {
	case *Open:
		h.opened(c, m.Number, res)
	case *Acquire:
		if res.Reason == NoSession && c.Session == h.session {
			h.sessionLost()
			return
		}
		if k := h.claims[c.Request]; k != nil && k.Session == c.Session {
			since := k.requestedAt
			if res.Grant != nil && res.Grant.Again { // possibly granted before this node restarted
				since = h.now - k.TTL
			}
			h.applyResult(k, m.Index, res, since)
		} else if k == nil && res.Status == Granted {
			h.abandon(c.Request, Token{})
		}
	case *Narrow:
		h.narrowed(c, res)
	case *End:
		h.emit(Event{What: Ended, Request: c.Endings[0].Request, Result: res})
	}
}

// opened handles the table's answer to the Open c. It begins the new session, and requests the claims that were waiting
// for one.
func (h *Holder) opened(c *Open, number uint64, res *Result) {
	if number != h.opening {
		return
	}
	h.opening = 0
	if res.Status != Done || res.Epoch != c.epoch() {
		return // Tick opens another session
	}
	h.session = Session{h.node, res.Epoch}
	h.keepAlive()
	for _, id := range h.sortedClaims() {
		if k := h.claims[id]; k.index == 0 {
			h.askFor(k)
		}
	}
}

func (h *Holder) sortedClaims() []RequestID {
	out := slices.AppendSeq(make([]RequestID, 0, len(h.claims)), maps.Keys(h.claims))
	slices.SortFunc(out, compareIDs)
	return out
}

// applyResult records the table's result for k. The TTL is known to have started no earlier than since.
func (h *Holder) applyResult(k *holding, index uint64, res *Result, since time.Duration) {
	if index < k.index {
		return
	}
	k.index = max(index, 1)
	switch res.Status {
	case Granted:
		if k.token == (Token{}) {
			h.granted(k, res, since+k.TTL)
		}
	case Queued:
		h.emit(Event{What: Waiting, Request: k.Request, Result: res})
	default:
		if k.token == (Token{}) {
			h.refuse(k, Event{Result: res})
		}
	}
}

// refuse drops k, which was not granted. e has the details of the Refusal.
func (h *Holder) refuse(k *holding, e Event) {
	h.drop(k)
	if k.dedicated {
		h.dedicatedRefused(k, e.Result.Reason)
		return
	}
	if k.remnantOf != nil {
		h.releaseWhenUnused(k.remnantOf)
		return
	}
	e.What, e.Request = Refusal, k.Request
	h.emit(e)
}

// abandon ends a claim that the table has for this node, but that the holder does not track. It reports no versions, so
// the next holder asks all members for the newest.
func (h *Holder) abandon(id RequestID, token Token) {
	h.request(&End{Endings: []Ending{{Request: id, Token: token}}, Cause: Abandoned})
}

// granted marks k as held, and reports that to the caller unless the claim is internal. deadline is the earliest time
// at which its TTL may end.
func (h *Holder) granted(k *holding, res *Result, deadline time.Duration) {
	g := res.Grant
	g.Unknown = g.Unknown || h.now < h.unknownUntil
	k.token, k.except = g.Token, g.Except
	if g.Scopes != nil {
		k.scopes = g.Scopes
	}
	if !k.Free {
		h.tokens.add(k.token)
	}
	if k.dedicated {
		h.dedicatedGranted(k)
		return
	}
	if k.remnantOf != nil {
		h.remnantGranted(k)
		return
	}
	if k.TTL > 0 {
		k.deadline, k.free = max(deadline, 1), k.Free
		if deadline < h.now+k.TTL/2 {
			h.Renew(h.now, k.Request, 0) // it was queued for a while: restart the TTL from now
		}
	}
	if k.Delegation {
		for _, s := range k.Acquire.Scopes {
			h.beginUse(s, k.token)
			k.noteUse(h.now, s)
		}
		h.absorb(k)
		h.watchIdle(k)
	}
	for _, s := range k.scopes {
		if k.Mode == Exclusive {
			h.byScope[s] = k
		}
	}
	h.emit(Event{What: Got, Request: k.Request, Result: res, Holding: k.holding()})
}

// absorb releases the delegations that the new delegation k covers. Their uses continue under k, so no other node can
// get those scopes meanwhile.
func (h *Holder) absorb(k *holding) {
	if len(k.scopes) != 1 || k.scopes[0].Kind != Tree || len(k.except) > 0 {
		return
	}
	for _, id := range h.sortedClaims() {
		o := h.claims[id]
		outside := func(s Scope) bool { return !k.scopes[0].Covers(s) }
		if o != k && o.Delegation && !o.dedicated && o.token != (Token{}) && o.releasing == nil && !slices.ContainsFunc(o.scopes, outside) {
			k.absorbed = append(append(k.absorbed, o.token), o.absorbed...)
			k.used = append(o.lastUsed(), k.used...)
			h.discard(o)
		}
	}
}

// drop forgets the claim k on this node, and stops resending its Acquire. It does not end the claim in the table.
func (h *Holder) drop(k *holding) {
	delete(h.claims, k.Request)
	for _, s := range k.scopes {
		if h.byScope[s] == k {
			delete(h.byScope, s)
		}
	}
	if k.dedicated {
		h.detachDedicated(k)
	}
	h.clearRecall(k)
	for _, r := range h.requests {
		if c, ok := r.command.(*Acquire); ok && c.Request == k.Request {
			delete(h.requests, r.number)
		}
	}
}

// clearRecall clears the recall state of k.
func (h *Holder) clearRecall(k *holding) {
	if k.recalled != nil {
		h.recallCount--
	}
	k.recalled, k.releasing, k.releaseWhole = nil, nil, false
}

// handleAlive extends the lease, counted from when the KeepAlive was sent, or ends a session that the table lacks.
func (h *Holder) handleAlive(m *Alive) {
	at, ok := h.sentAt(m.Number)
	if !ok || m.Session != h.session || h.session.Epoch == 0 {
		return
	}
	h.unansweredSince = 0
	if m.Over {
		h.sessionLost()
		return
	}
	// The answer may have been delayed, for example by a suspend. It gives no lease if that lease has already run out,
	// or if the KeepAlive was sent before a suspend that the clock has not counted.
	until := at + lease(h.length)
	if until <= h.leaseEnd || h.now >= until || at < h.resumed {
		return
	}
	was := h.LeaseValid(h.now)
	if h.now-h.lastTick > h.length/3 {
		return // the process was stopped or suspended, and Tick has to notice that first
	}
	h.leaseEnd = until
	if !was {
		h.emit(Event{What: SessionValid})
	}
}

// sessionLost ends the session because the table no longer has it. Claims that the table never answered are requested
// again in the next session.
func (h *Holder) sessionLost() {
	h.endSession(Expired)
	h.emit(Event{What: SessionLost})
}

// endSession forgets the session, and the claims that are bound to it.
func (h *Holder) endSession(cause Cause) {
	h.session, h.leaseEnd, h.lastKeepAlive, h.unansweredSince, h.highestIndex = Session{}, 0, 0, 0, 0
	h.endTokens()
	for _, id := range h.sortedClaims() {
		k := h.claims[id]
		switch {
		case k.token != (Token{}) && k.Free:
			k.index = 1 // the next session may use another table, whose log indexes start again
			continue
		case k.token != (Token{}):
			h.emit(Event{What: Lost, Request: id, Cause: cause, Holding: k.holding()})
		case k.index == 0:
			continue // not in the table yet: it is requested in the next session
		default:
			h.emit(Event{What: Refusal, Request: id, Result: &Result{Status: Denied, Reason: NoSession}})
		}
		h.drop(k)
	}
	for n, r := range h.requests {
		switch r.command.(type) {
		case *Acquire, *Narrow, *Open:
			delete(h.requests, n)
		}
	}
	h.opening = 0
}

// handleRenewed moves the deadline of a claim, or reports the claim as lost if the leader has refused the renewal.
func (h *Holder) handleRenewed(m *Renewed) {
	k := h.claims[m.Request]
	at, ok := h.sentAt(m.Number)
	switch {
	case !ok, k != nil && k.token == (Token{}):
	case k == nil && m.TTL == 0:
		h.emit(Event{What: Lost, Request: m.Request, Cause: Expired})
	case k == nil:
		h.emit(Event{What: Extended, Request: m.Request})
	case m.TTL == 0:
		h.lose(k, Expired)
	default:
		if m.TTL != k.TTL { // the new TTL may be shorter
			k.deadline, k.TTL = 0, m.TTL
		}
		k.deadline, k.free = max(k.deadline, at+m.TTL), k.Free
		h.emit(Event{What: Extended, Request: k.Request})
	}
}

func (h *Holder) lose(k *holding, cause Cause) {
	h.drop(k)
	h.emit(Event{What: Lost, Request: k.Request, Cause: cause, Holding: k.holding()})
}

// handleClaimUpdate records that a queued claim has been granted.
func (h *Holder) handleClaimUpdate(m *ClaimUpdate) {
	res, err := DecodeResult(m.Result)
	if err != nil {
		return
	}
	k := h.claims[m.Request]
	if k == nil {
		return // the claim is being ended, or is used through another node; the next State resolves it
	}
	// The message may have been delayed for any time. The leader sent it after it received this node's message
	// m.Number, which bounds the start of the TTL. If that send time is forgotten, the TTL counts as run out.
	since := h.now - k.TTL
	if at, ok := h.sentAt(m.Number); ok {
		since = min(at, at+m.Remaining-k.TTL)
	}
	h.applyResult(k, m.Index, res, since)
}

// handleGone reports a held claim as lost, or a queued one as refused, because the table has ended it.
func (h *Holder) handleGone(m *Gone) {
	k := h.claims[m.Request]
	switch {
	case k == nil && m.By == Deadlock && m.Cause == TimedOut: // it answers a WaitReport
		h.emit(Event{What: Refusal, Request: m.Request, Result: &Result{Status: Denied, Reason: Over}, Cause: m.Cause, By: m.By})
	case k == nil:
	case k.token != (Token{}) && k.token == m.Token:
		h.lose(k, m.Cause)
		h.events[len(h.events)-1].By = m.By
	case k.token == (Token{}):
		h.refuse(k, Event{Result: &Result{Status: Denied, Reason: Over}, Cause: m.Cause, By: m.By})
	}
}

// handleState reconciles this node's claims with the table's list of them. It takes back the forgotten claims that are
// bound to no session, ends other unknown claims, repeats the requests whose grants it has missed, and drops the claims
// that the table lacks.
func (h *Holder) handleState(m *State) {
	if m.Session != h.session || m.Index < h.highestIndex {
		return // stale: the listed claims may have ended since
	}
	h.highestIndex = m.Index
	listed := make(map[RequestID]bool, len(m.Claims))
	for _, c := range m.Claims {
		listed[c.Request] = true
		k := h.claims[c.Request]
		switch {
		case k == nil && len(c.Free) > 0 && c.Token != (Token{}) && !h.hasPendingRequest(c.Request):
			h.adopt(c, m.Index)
		case k == nil && len(c.Free) == 0 && !c.Omitted && !h.hasPendingRequest(c.Request):
			h.abandon(c.Request, c.Token)
		case k != nil && k.token != c.Token && m.Index >= k.index && !h.hasPendingRequest(c.Request):
			h.request(k.Acquire) // the answer contains the grant
		}
	}
	for _, id := range h.sortedClaims() {
		k := h.claims[id]
		if listed[id] || k.index == 0 || k.index > m.Index {
			continue
		}
		if k.token != (Token{}) {
			h.lose(k, Expired)
			continue
		}
		h.refuse(k, Event{Result: &Result{Status: Denied, Reason: Over}, Cause: TimedOut})
	}
}

// Waits reports whether a request is neither granted nor refused yet.
func (h *Holder) Waits(id RequestID) bool {
	k := h.claims[id]
	return k != nil && k.token == (Token{})
}

// hasPendingRequest reports whether an Acquire or End for the claim is unanswered.
func (h *Holder) hasPendingRequest(id RequestID) bool {
	for _, r := range h.requests {
		if c, ok := r.command.(*Acquire); ok && c.Request == id {
			return true
		}
		if c, ok := r.command.(*End); ok && c.Endings[0].Request == id {
			return true
		}
	}
	return false
}

// adopt takes back a claim that this node made before it restarted, and that is bound to no session, such as a
// check-out. Its deadline is unknown, so it is valid only while the session is.
func (h *Holder) adopt(c ClaimState, index uint64) {
	k := &holding{
		Acquire: &Acquire{Request: c.Request, Session: h.session, Scopes: c.Free, Mode: c.Mode, Free: true},
		scopes:  c.Free, token: c.Token, index: index,
	}
	h.claims[c.Request] = k
	for _, s := range k.scopes {
		h.byScope[s] = k
	}
	res := &Result{Status: Granted, Grant: &Grant{Token: c.Token, Scopes: c.Free, Unknown: true}}
	h.emit(Event{What: Got, Request: c.Request, Result: res, Holding: k.holding()})
}
