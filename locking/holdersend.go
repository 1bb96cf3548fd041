package locking

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file decides when a Holder sends its requests and KeepAlives, and tracks which of them are unanswered. holder.go
// has the states.

// sentKept is the number of messages whose send time is remembered.
const sentKept = 256

// sending records when a message was sent.
type sending struct {
	number uint64
	at     time.Duration
}

// outgoing is a request that has not been answered.
type outgoing struct {
	number      uint64
	first, last time.Duration // when it was created, and when it was last due to be sent
	command     Command
	left        []LastVersion // the versions that an End or a Narrow reports for the next holder
	sent        bool
}

// nextNumber allocates a message number and records the send time.
func (h *Holder) nextNumber() uint64 {
	h.number++
	h.sent[h.number%sentKept] = sending{h.number, h.now}
	return h.number
}

// sentAt returns when a message was sent, or false if that has been forgotten.
func (h *Holder) sentAt(number uint64) (time.Duration, bool) {
	s := h.sent[number%sentKept]
	return s.at, s.number == number && number != 0
}

func (h *Holder) send(m Message) { h.out = append(h.out, m) }

// request sends c, and resends it until it is answered.
func (h *Holder) request(c Command) uint64 {
	r := &outgoing{number: h.nextNumber(), first: h.now, last: h.now, command: c}
	switch c := c.(type) {
	case *End:
		r.left = c.Endings[0].Left
	case *Narrow:
		r.left = c.Left
	}
	h.requests[r.number] = r
	h.sendRequest(r)
	return r.number
}

// mustWait reports whether r must not be sent yet. There are two cases. An Acquire waits while one of its scopes is
// lent to another node, unless it only moves that loan to a claim of its own (uses.go). An End or a Narrow waits for an
// earlier, unanswered request that reports a version in the same scope: if the earlier one reached the log last, its
// older version would count as the newest.
func (h *Holder) mustWait(r *outgoing) bool {
	if c, ok := r.command.(*Acquire); ok {
		k := h.claims[c.Request]
		return (k == nil || !k.dedicated) && slices.ContainsFunc(c.Scopes, h.lent)
	}
	for _, own := range r.left {
		overlaps := func(l LastVersion) bool { return own.Scope.Overlaps(l.Scope) }
		for _, o := range h.requests {
			if o.number < r.number && slices.ContainsFunc(o.left, overlaps) {
				return true
			}
		}
	}
	return false
}

func (h *Holder) sendRequest(r *outgoing) {
	if !r.sent && h.mustWait(r) {
		return
	}
	r.sent = true
	b, err := Encode(r.command)
	if err != nil {
		delete(h.requests, r.number) // the command is invalid, so a retry would fail too
		return
	}
	h.send(&Request{r.number, b})
}

// Due reports whether Tick has messages or events to return.
func (h *Holder) Due() bool { return len(h.out)+len(h.events) > 0 }

func (h *Holder) emit(e Event) { h.events = append(h.events, e) }

// Tick does the work that is due, and returns the messages for the leader and the events since the last call. Call it
// after the other methods, and at the time that Next returns.
func (h *Holder) Tick(now time.Duration) ([]Message, []Event) {
	h.now = now
	if now-h.lastTick > h.length/3 {
		h.leaseEnd, h.unansweredSince = 0, 0 // the machine was suspended, or the process was stopped
	}
	h.unansweredSince += h.stalled(now)
	h.lastTick = now
	h.expireLoans()
	h.isolateLongUses()
	h.shrinkIdle()
	if h.session.Epoch == 0 && h.opening == 0 && !h.closed {
		h.opening = h.request(&Open{Request: h.newID(), Node: h.node, Host: h.host, Length: h.length})
	}
	if interval := h.keepAliveInterval(); h.session.Epoch != 0 && now >= h.lastKeepAlive+interval {
		h.keepAlive()
	}
	for _, r := range h.sortedRequests() {
		if now >= r.last+resendInterval || !r.sent {
			r.last = now
			h.sendRequest(r)
		}
	}
	h.limitDelegations()
	out, events := h.out, h.events
	h.out, h.events = nil, nil
	return out, events
}

// keepAliveInterval returns the interval between KeepAlives.
func (h *Holder) keepAliveInterval() time.Duration {
	if h.leaseEnd == 0 || h.unansweredSince != 0 || h.now >= h.leaseEnd-h.length/4 {
		return min(resendInterval, h.length/4)
	}
	return h.length / 2
}

func (h *Holder) sortedRequests() []*outgoing {
	out := slices.AppendSeq(make([]*outgoing, 0, len(h.requests)), maps.Values(h.requests))
	slices.SortFunc(out, func(a, b *outgoing) int { return cmp.Compare(a.number, b.number) })
	return out
}

// keepAlive sends a KeepAlive with the digest of the claims that the table has confirmed.
func (h *Holder) keepAlive() {
	h.lastKeepAlive = h.now
	if h.unansweredSince == 0 {
		h.unansweredSince = h.now
	}
	d := uint64(0)
	for id, k := range h.claims {
		if k.index != 0 {
			d ^= digest(id, k.token)
		}
	}
	h.send(&KeepAlive{h.nextNumber(), h.session, d})
}

// Next returns the latest time at which Tick must be called.
func (h *Holder) Next() time.Duration {
	next := h.lastTick + h.length/6 // often enough to tell a suspend from the usual time between ticks
	if h.session.Epoch != 0 {
		next = min(next, h.lastKeepAlive+h.keepAliveInterval())
	}
	// The caller has to notice when AnswerOverdue becomes true.
	if overdue := h.unansweredSince + resendInterval; h.unansweredSince != 0 && overdue > h.now {
		next = min(next, overdue)
	}
	for _, r := range h.requests {
		next = min(next, r.last+resendInterval)
	}
	if h.recallCount > 0 {
		for _, k := range h.claims {
			if stuck := k.recalledAt + longUseAfter; k.recalled != nil && stuck > h.lastTick {
				next = min(next, stuck)
			}
		}
	}
	if h.idleAt != 0 {
		next = min(next, h.idleAt)
	}
	if len(h.loans) > 0 {
		next = min(next, h.loans[0].until)
	}
	return max(next, h.now)
}

// Repeat makes the next Tick send a KeepAlive and all unanswered requests. Call it when a leader becomes reachable.
func (h *Holder) Repeat() {
	h.lastKeepAlive = 0
	for _, r := range h.requests {
		r.last = min(r.last, h.now-resendInterval)
	}
}

// Settled reports whether all of this node's requests have been answered.
func (h *Holder) Settled() bool { return len(h.requests) == 0 }

// AnswerOverdue reports whether an answer from the leader is overdue.
func (h *Holder) AnswerOverdue(now time.Duration) bool {
	if h.unansweredSince != 0 && now >= h.unansweredSince+resendInterval {
		return true
	}
	for _, r := range h.requests {
		if r.sent && now >= r.first+resendInterval {
			return true
		}
	}
	return false
}

// Probe makes the next Tick send a KeepAlive, unless one is unanswered. UnansweredFor then shows whether a leader
// responds.
func (h *Holder) Probe() {
	if h.unansweredSince == 0 {
		h.lastKeepAlive = 0
	}
}

// UnansweredFor returns how long the oldest unanswered KeepAlive has been waiting, or 0 if there is none.
func (h *Holder) UnansweredFor(now time.Duration) time.Duration {
	if h.unansweredSince == 0 || now-h.lastTick > h.length/3 {
		return 0
	}
	return now - h.unansweredSince - h.stalled(now)
}

// stalled returns how long this process was stopped while a KeepAlive was unanswered. That time must not count as a
// delay of the leader. While a KeepAlive is unanswered, Tick is due every resendInterval, so a much longer gap shows a
// stop.
func (h *Holder) stalled(now time.Duration) time.Duration {
	if gap := now - h.lastTick; h.unansweredSince != 0 && gap > 2*resendInterval {
		return now - max(h.lastTick, h.unansweredSince)
	}
	return 0
}
