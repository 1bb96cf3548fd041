package locking

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"resonate/pkg/encoding/wire"
)

// This file records when explicit locks are granted and ended, for the nodes that subscribe to these events. Each voter
// derives the same events at the same positions from the log, so a subscriber can resume with any leader.
// lockservice/subscribe.go has the protocol.

// A LogPosition is a position in the table's log. It orders lock events the same way on all nodes.
type LogPosition struct {
	Generation, Index uint64
	Nth               uint64 // orders the events at one index
}

// Compare orders positions by generation, index and Nth.
func (p LogPosition) Compare(q LogPosition) int {
	return cmp.Or(cmp.Compare(p.Generation, q.Generation), cmp.Compare(p.Index, q.Index), cmp.Compare(p.Nth, q.Nth))
}

// LockEvent reports that an explicit lock was granted or ended. Delegations produce no LockEvent, because they move
// between nodes with every edit.
type LockEvent struct {
	At    LogPosition
	Ago   time.Duration // age of the event when it is reported
	Over  bool          // the lock ended; otherwise it was granted
	Claim Claim         // at the time of the event
	Cause Cause         // set if Over
	By    string        // who forced it, and why
}

// A Report is a batch of lock events for a subscriber.
type Report struct {
	After, Upto LogPosition // the report has all events between these positions
	Gap         bool        // some events are no longer stored, so News lists the locks held at Upto instead
	News        []LockEvent
}

// An EventLog stores the recent lock events of a table, in log order. The zero value is valid for a new table. It is
// not safe for concurrent use.
type EventLog struct {
	events []loggedEvent
	after  LogPosition // all events after this position are stored
}

type loggedEvent struct {
	LockEvent
	when time.Duration
}

const (
	maxLoggedEvents = 4096 // lock events that an EventLog stores
	maxReport       = 256  // lock events in one Report
	maxGap          = 1024 // held locks that are listed for a subscriber that has missed events
)

// Changed records a change of t, if it grants or ends an explicit lock. A restore of the table discards all events.
func (p *EventLog) Changed(t *Table, c Change, now time.Duration) {
	if c.What == TableRestored {
		p.events, p.after = nil, t.logPosition()
		return
	}
	if !c.Claim.Explicit() || !c.Claim.Held || c.What != ClaimGranted && c.What != ClaimEnded {
		return
	}
	at := LogPosition{Generation: t.generation, Index: t.index}
	if n := len(p.events); n > 0 && p.events[n-1].At.Generation == at.Generation && p.events[n-1].At.Index == at.Index {
		at.Nth = p.events[n-1].At.Nth + 1
	}
	if len(p.events) == maxLoggedEvents {
		gone := maxLoggedEvents / 4
		p.after = p.events[gone-1].At
		p.events = slices.Delete(p.events, 0, gone)
	}
	// Copy By, so that it does not keep the whole command in memory.
	n := LockEvent{At: at, Over: c.What == ClaimEnded, Claim: c.Claim, Cause: c.Cause, By: strings.Clone(c.By)}
	p.events = append(p.events, loggedEvent{n, now})
}

// logPosition returns the table's current position, which is after all of its events.
func (t *Table) logPosition() LogPosition { return LogPosition{t.generation, t.index, ^uint64(0)} }

// Begin returns the first report for a subscriber that wants only future events.
func (p *EventLog) Begin(t *Table) Report {
	return Report{After: t.logPosition(), Upto: t.logPosition()}
}

// Report returns the events after a position, at most maxReport. If some of them are no longer stored, it lists the
// locks that are held now instead (see Held).
func (p *EventLog) Report(t *Table, after LogPosition, now time.Duration) Report {
	if after.Compare(p.after) < 0 {
		return p.Held(t)
	}
	r := Report{After: after, Upto: t.logPosition()}
	if r.Upto.Compare(after) < 0 { // another voter was ahead of this one
		r.Upto = after
	}
	from, _ := slices.BinarySearchFunc(p.events, after, func(n loggedEvent, after LogPosition) int {
		return cmp.Or(n.At.Compare(after), -1)
	})
	for i, n := range p.events[from:] {
		if i == maxReport {
			r.Upto = r.News[i-1].At
			break
		}
		n.Ago = max(now-n.when, 0)
		r.News = append(r.News, n.LockEvent)
	}
	return r
}

// Held returns the report for a subscriber that has missed events which are no longer stored. It lists the explicit
// locks that are held now.
func (p *EventLog) Held(t *Table) Report {
	r := Report{Upto: t.logPosition(), Gap: true}
	for _, s := range []Scope{{Kind: Tree}, {Kind: Name}} {
		for _, c := range t.Claims(s) {
			if c.Held && c.Explicit() && len(r.News) < maxGap {
				r.News = append(r.News, LockEvent{At: r.Upto, Claim: c})
			}
		}
	}
	return r
}

func (p *LogPosition) fields(c *wire.Codec) {
	wire.Uint(c, 1, &p.Generation)
	wire.Uint(c, 2, &p.Index)
	wire.Uint(c, 3, &p.Nth)
}

func (r *Report) fields(c *wire.Codec) {
	wire.Message(c, 1, r.After.fields)
	wire.Message(c, 2, r.Upto.fields)
	wire.Bool(c, 3, &r.Gap)
	wire.List(c, 4, &r.News, max(maxReport, maxGap), (*LockEvent).fields)
}

func (n *LockEvent) fields(c *wire.Codec) {
	wire.Message(c, 1, n.At.fields)
	durationField(c, 2, &n.Ago)
	wire.Bool(c, 3, &n.Over)
	wire.Always(c, 4, n.Claim.fields)
	wire.Uint(c, 5, &n.Cause)
	wire.String(c, 6, &n.By)
}

// EncodePlace encodes a log position.
func EncodePlace(p LogPosition) []byte { return wire.Append(nil, p.fields) }

// DecodePlace reads what EncodePlace wrote.
func DecodePlace(b []byte) (p LogPosition, err error) {
	err = format.Decode(b, p.fields)
	return p, err
}

// EncodeReport encodes a report. Events that do not fit are removed from r and left for the next report. If r.Gap is
// set, they are never reported.
func EncodeReport(r *Report) []byte {
	news := []byte(nil)
	for i := range r.News {
		b := wire.Append(news, (&Report{News: r.News[i : i+1]}).fields)
		if len(b) > MaxMessage/2 {
			if !r.Gap {
				r.Upto = r.News[i-1].At // the first item always fits
			}
			r.News = r.News[:i]
			break
		}
		news = b
	}
	head := Report{After: r.After, Upto: r.Upto, Gap: r.Gap}
	return append(wire.Append(nil, head.fields), news...)
}

// DecodeReport reads what EncodeReport wrote.
func DecodeReport(b []byte) (r Report, err error) {
	err = decode(b, MaxMessage, r.fields)
	return r, err
}
