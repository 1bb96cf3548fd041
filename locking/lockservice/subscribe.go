package lockservice

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// This file delivers the lock events of all nodes to a node that has listeners. That node periodically sends the leader
// the log position up to which it has all events. The leader replies with the later ones, and then sends new ones as
// they happen.
//
// Each report names the position at which it starts, so a subscriber notices a lost frame, and asks again. A new leader
// continues where the old one stopped, because all voters store the same events (locking/events.go). If there is no
// link to the leader, other members relay the frames.

// EventBatch is a batch of lock events from all nodes.
type EventBatch struct {
	locking.Report
	Last time.Time // if events were missed (Gap): the time up to which all were received
}

// A subscription is the state of the lock events that this node receives while it has listeners. The lock service's
// mutex guards it.
type subscription struct {
	listeners      int
	ready          chan struct{}       // closed once the leader has named the starting position
	begun          bool                // the leader has named the starting position, so at is valid
	late           bool                // Listen timed out before the leader named the starting position
	table          quorum.TableID      // the table that at refers to
	at             locking.LogPosition // all events up to here were received
	last           time.Time           // when at was last confirmed
	number         uint64              // of the last subscription request to the leader
	link           *link               // where the last request was sent
	requestedTable quorum.TableID      // the table that the last request was about
	nextRequest    time.Duration       // when the next request is due
	pause          time.Duration       // the retry interval while there is no answer
	pending        []EventBatch        // events not yet passed to Config.OnEvents
}

// A subscriber is the leader's record of a node that wants lock events.
type subscriber struct {
	number uint64
	start  byte                // where the next report starts: one of the subscribe constants
	at     locking.LogPosition // all events up to here were sent
	due    bool                // send a report even if there are no events
	by     locking.NodeID
	until  time.Duration // the subscription expires then, unless it is renewed
}

// Where a request for events asks the report to start.
const (
	subscribeAfter byte = 0 // after a given position
	subscribeBegin byte = 1 // from now on
	subscribeHeld  byte = 2 // with the list of held locks
)

const (
	subscribeRetry    = 250 * time.Millisecond // first retry interval of an unanswered request; it doubles
	subscribeInterval = 10 * time.Second       // interval until the next request after an answer
	subscribeTimeout  = 4 * subscribeInterval  // how long a subscription lasts without renewal
	leaderlessWait    = time.Second            // how long Listen waits if no leader is known, as after startup
)

// Listen delivers the lock events of all nodes to Config.OnEvents until stop is called. It returns once the leader has
// confirmed the starting position. It also returns after a timeout, which is short if there is no leader; the missed
// events are then reported as a gap.
func (d *Service) Listen(ctx context.Context) (stop func()) {
	d.mu.Lock()
	h := &d.subscription
	if h.listeners++; h.listeners == 1 {
		h.ready = make(chan struct{})
	}
	ready, wait := h.ready, leaderTimeout
	if d.server == nil && d.towardsLeader() == nil {
		wait = leaderlessWait
	}
	d.mu.Unlock()
	d.wake()
	select {
	case <-ready:
	case <-ctx.Done():
	case <-d.ctx.Done():
	case <-time.After(wait):
		d.mu.Lock()
		if !h.begun && !h.late {
			h.late, h.last = true, time.Now()
		}
		d.mu.Unlock()
	}
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		if h.listeners--; h.listeners == 0 {
			*h = subscription{}
		}
	}
}

// pollEvents serves the subscribers and maintains this node's own subscription. It returns the events for this node and
// the time until the next call. The caller holds the mutex.
func (d *Service) pollEvents(now time.Duration) (batches []EventBatch, next time.Duration) {
	h := &d.subscription
	d.sendEvents(now)
	if h.listeners == 0 {
		return nil, maxIdle
	}
	table, l := d.status.Table, d.towardsLeader()
	next = subscribeInterval
	switch {
	case d.server != nil:
		h.link = nil
		for more := true; more; {
			how, at := h.nextStart(table)
			r := d.report(how, at, now)
			h.addReport(table, r)
			more = len(r.News) > 0 && !r.Gap
		}
	case l != nil:
		if l != h.link || h.requestedTable != table {
			h.link, h.requestedTable, h.nextRequest, h.pause = l, table, now, subscribeRetry
		}
		if now >= h.nextRequest {
			d.renewSubscription(now)
		}
		next = h.nextRequest - now
	default:
		h.link = nil // the next leader may be the same node, and have forgotten the subscription
	}
	batches, h.pending = h.pending, nil
	return batches, next
}

// renewSubscription sends the leader the position up to which this node has all events. The caller holds the mutex.
func (d *Service) renewSubscription(now time.Duration) {
	h := &d.subscription
	d.lastQuery++
	h.number, h.nextRequest, h.pause = d.lastQuery, now+h.pause, min(2*h.pause, subscribeInterval)
	how, at := h.nextStart(h.requestedTable)
	h.link.send(frameSubscribe, append(append(binary.BigEndian.AppendUint64(nil, h.number), how), locking.EncodePlace(at)...))
}

// nextStart returns where the next report from the leader of table should start.
func (h *subscription) nextStart(table quorum.TableID) (how byte, at locking.LogPosition) {
	switch {
	case !h.begun && !h.late:
		return subscribeBegin, at
	case !h.begun || h.table != table:
		return subscribeHeld, at
	}
	return subscribeAfter, h.at
}

// addReport queues the events of a report that this node does not have yet. It returns false if events are missing
// between the last report and this one.
func (h *subscription) addReport(table quorum.TableID, r locking.Report) bool {
	last := h.last
	switch {
	case r.Gap || !h.begun:
		h.at = r.Upto
	case r.After.Compare(h.at) > 0 || h.table != table:
		return false
	default:
		r.News = slices.DeleteFunc(r.News, func(n locking.LockEvent) bool { return n.At.Compare(h.at) <= 0 })
		if r.Upto.Compare(h.at) > 0 {
			h.at = r.Upto
		}
	}
	if h.table, h.last = table, time.Now(); !h.begun {
		h.begun = true
		close(h.ready)
	}
	if r.Gap || len(r.News) > 0 {
		h.pending = append(h.pending, EventBatch{r, last})
	}
	return true
}

// report returns the lock events of this node's table for a subscriber. how says where they start: after at, from now
// on, or with the list of held locks. The caller holds the mutex.
func (d *Service) report(how byte, at locking.LogPosition, now time.Duration) locking.Report {
	switch how {
	case subscribeBegin:
		return d.eventLog.Begin(d.table)
	case subscribeHeld:
		return d.eventLog.Held(d.table)
	}
	return d.eventLog.Report(d.table, at, now)
}

// sendEvents sends pending events to the subscribers, if this node is the leader. The caller holds the mutex.
func (d *Service) sendEvents(now time.Duration) {
	for id, x := range d.subscribers {
		by := d.links[x.by]
		if by == nil || now > x.until {
			delete(d.subscribers, id)
			continue
		}
		for d.server != nil { // a former leader keeps its subscribers: it may lead again before they notice
			r := d.report(x.start, x.at, now)
			if !x.due && len(r.News) == 0 {
				break
			}
			content := append(binary.BigEndian.AppendUint64(nil, x.number), locking.EncodeReport(&r)...)
			x.start, x.at, x.due = subscribeAfter, r.Upto, false
			if id == x.by {
				by.send(frameNews, content)
			} else {
				by.send(framePass, slices.Concat(id[:], []byte{frameNews}, content))
			}
		}
	}
}

// handleSubscribe handles a node's subscription request, which came directly or was relayed by the member by.
func (d *Service) handleSubscribe(id, by locking.NodeID, content []byte) error {
	number, rest, err := splitNumber(content)
	if err == nil && len(rest) == 0 {
		err = fmt.Errorf("question for news of %d bytes: %w", len(content), locking.ErrFormat)
	}
	if err != nil {
		return err
	}
	at, err := locking.DecodePlace(rest[1:])
	if err != nil {
		return err
	}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	switch l := d.upstream(); {
	case d.server != nil && (d.subscribers[id] != nil || len(d.subscribers) < maxRelayed):
		d.subscribers[id] = &subscriber{number: number, start: rest[0], at: at, due: true, by: by, until: now + subscribeTimeout}
		d.wake()
	case d.server == nil && l != nil && l.id != by:
		l.send(framePassed, slices.Concat(id[:], []byte{frameSubscribe}, content))
	}
	return nil
}

// handleNews handles a batch of lock events from the leader, which came directly or was relayed.
func (d *Service) handleNews(by locking.NodeID, content []byte) error {
	number, rest, err := splitNumber(content)
	if err != nil {
		return err
	}
	r, err := locking.DecodeReport(rest)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	h := &d.subscription
	if h.listeners == 0 || number != h.number || h.link == nil || h.link.id != by || h.requestedTable != d.status.Table {
		return nil
	}
	h.nextRequest, h.pause = d.now()+subscribeInterval, subscribeRetry
	if !h.addReport(h.requestedTable, r) {
		h.nextRequest = 0
	}
	d.wake()
	return nil
}
