package locking

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file decides when a Holder sends its requests and KeepAlives, and tracks which of them are unanswered.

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
	first, last time.Duration // when it was sent
	command     Command
	left        []LastVersion // the versions that the command reports
	sent        bool
}

// next allocates a message number and records the send time.
func (h *Holder) next() uint64 {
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
	r := &outgoing{number: h.next(), first: h.now, last: h.now, command: c}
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

// mustWait reports whether r has to wait for an earlier, unanswered request that reports a version in the same scope.
// If that one reached the log after r, its older version would count as the newest. An Acquire of lent scopes also
// waits, unless it is the own claim of the loan's use.
func (h *Holder) mustWait(r *outgoing) bool {
	if c, ok := r.command.(*Acquire); ok {
		k := h.claims[c.Request]
		return (k == nil || !k.ofUse) && slices.ContainsFunc(c.Scopes, h.lent)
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
		delete(h.requests, r.number) // we built it, so a retry would fail too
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
	if now-h.ticked > h.length/3 {
		h.until, h.unheard = 0, 0 // the machine was suspended, or the process was stopped
	}
	h.unheard += h.stalled(now)
	h.ticked = now
	h.expireLoans()
	h.unstick()
	h.shrinkIdle()
	if h.session.Epoch == 0 && h.opening == 0 && !h.closed {
		h.opening = h.request(&Open{Request: h.newID(), Node: h.node, Host: h.host, Length: h.length})
	}
	if pause := h.pause(); h.session.Epoch != 0 && now >= h.alive+pause {
		h.keepAlive()
	}
	for _, r := range h.sorted() {
		if now >= r.last+resendInterval || !r.sent {
			r.last = now
			h.sendRequest(r)
		}
	}
	h.trim()
	out, events := h.out, h.events
	h.out, h.events = nil, nil
	return out, events
}

// pause returns the interval between KeepAlives.
func (h *Holder) pause() time.Duration {
	if h.until == 0 || h.unheard != 0 || h.now >= h.until-h.length/4 {
		return min(resendInterval, h.length/4)
	}
	return h.length / 2
}

func (h *Holder) sorted() []*outgoing {
	out := slices.AppendSeq(make([]*outgoing, 0, len(h.requests)), maps.Values(h.requests))
	slices.SortFunc(out, func(a, b *outgoing) int { return cmp.Compare(a.number, b.number) })
	return out
}

func (h *Holder) keepAlive() {
	h.alive = h.now
	if h.unheard == 0 {
		h.unheard = h.now
	}
	d := uint64(0)
	for id, k := range h.claims {
		if k.index != 0 {
			d ^= digest(id, k.token)
		}
	}
	h.send(&KeepAlive{h.next(), h.session, d})
}

// Next returns the latest time at which Tick must be called.
func (h *Holder) Next() time.Duration {
	next := h.ticked + h.length/6 // often enough to detect a gap
	if h.session.Epoch != 0 {
		next = min(next, h.alive+h.pause())
	}
	if owed := h.unheard + resendInterval; h.unheard != 0 && owed > h.now { // Owed becomes true then
		next = min(next, owed)
	}
	for _, r := range h.requests {
		next = min(next, r.last+resendInterval)
	}
	if h.recalled > 0 {
		for _, k := range h.claims {
			if stuck := k.recalledAt + stuckAfter; k.needed != nil && stuck > h.ticked {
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
	h.alive = 0
	for _, r := range h.requests {
		r.last = min(r.last, h.now-resendInterval)
	}
}

// Settled reports whether all of this node's requests have been answered.
func (h *Holder) Settled() bool { return len(h.requests) == 0 }

// AnswerOverdue reports whether an answer from the leader is overdue.
func (h *Holder) AnswerOverdue(now time.Duration) bool {
	if h.unheard != 0 && now >= h.unheard+resendInterval {
		return true
	}
	for _, r := range h.requests {
		if r.sent && now >= r.first+resendInterval {
			return true
		}
	}
	return false
}

// Probe makes the next Tick send a KeepAlive, unless one is unanswered. Unheard then shows whether a leader responds.
func (h *Holder) Probe() {
	if h.unheard == 0 {
		h.alive = 0
	}
}

// UnansweredFor returns how long the oldest unanswered KeepAlive has been waiting, or 0 if there is none.
func (h *Holder) UnansweredFor(now time.Duration) time.Duration {
	if h.unheard == 0 || now-h.ticked > h.length/3 {
		return 0
	}
	return now - h.unheard - h.stalled(now)
}

// stalled returns for how long this process has not run, while a KeepAlive is unanswered. A Tick is then due after each
// resendInterval.
func (h *Holder) stalled(now time.Duration) time.Duration {
	if gap := now - h.ticked; h.unheard != 0 && gap > 2*resendInterval {
		return now - max(h.ticked, h.unheard)
	}
	return 0
}
