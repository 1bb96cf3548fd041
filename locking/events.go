package locking

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"resonate/pkg/encoding/wire"
)

// A LogPosition is a position in the table's log. It orders News the same way on all nodes.
type LogPosition struct {
	Generation, Index uint64
	Nth               uint64 // orders the events at one index
}

// Compare orders places.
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

// A Report is a batch of News for a listener.
type Report struct {
	After, Upto LogPosition // the report has all news between these places
	Gap         bool        // news before Upto was dropped; News lists the locks held at Upto instead
	News        []LockEvent
}

// EventLog stores the recent news of a table, in log order. The zero value is valid for a new table. It is not safe for
// concurrent use.
type EventLog struct {
	news  []pastNews
	after LogPosition // news is complete after this place
}

type pastNews struct {
	LockEvent
	when time.Duration
}

const (
	maxPast   = 4096 // news items that are stored
	maxReport = 256  // news items in one report
	maxGap    = 1024 // locks listed after a gap
)

// Changed records a change of t.
func (p *EventLog) Changed(t *Table, c Change, now time.Duration) {
	if c.What == TableRestored {
		p.news, p.after = nil, t.place()
		return
	}
	if !c.Claim.Explicit() || !c.Claim.Held || c.What != ClaimGranted && c.What != ClaimEnded {
		return
	}
	at := LogPosition{Generation: t.generation, Index: t.index}
	if n := len(p.news); n > 0 && p.news[n-1].At.Generation == at.Generation && p.news[n-1].At.Index == at.Index {
		at.Nth = p.news[n-1].At.Nth + 1
	}
	if len(p.news) == maxPast {
		gone := maxPast / 4
		p.after = p.news[gone-1].At
		p.news = slices.Delete(p.news, 0, gone)
	}
	// Copy By, so that it does not keep the whole command in memory.
	n := LockEvent{At: at, Over: c.What == ClaimEnded, Claim: c.Claim, Cause: c.Cause, By: strings.Clone(c.By)}
	p.news = append(p.news, pastNews{n, now})
}

// place returns the table's current position, which is after all of its events.
func (t *Table) place() LogPosition { return LogPosition{t.generation, t.index, ^uint64(0)} }

// Begin returns the first report for a listener that wants only future news.
func (p *EventLog) Begin(t *Table) Report { return Report{After: t.place(), Upto: t.place()} }

// Report returns the news after a place, at most maxReport items.
func (p *EventLog) Report(t *Table, after LogPosition, now time.Duration) Report {
	if after.Compare(p.after) < 0 {
		return p.Held(t)
	}
	r := Report{After: after, Upto: t.place()}
	if r.Upto.Compare(after) < 0 { // another voter was ahead of this one
		r.Upto = after
	}
	from, _ := slices.BinarySearchFunc(p.news, after, func(n pastNews, after LogPosition) int {
		return cmp.Or(n.At.Compare(after), -1)
	})
	for i, n := range p.news[from:] {
		if i == maxReport {
			r.Upto = r.News[i-1].At
			break
		}
		n.Ago = max(now-n.when, 0)
		r.News = append(r.News, n.LockEvent)
	}
	return r
}

// Held returns the report for a listener that missed more news than is stored. It lists the held locks.
func (p *EventLog) Held(t *Table) Report {
	r := Report{Upto: t.place(), Gap: true}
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

// EncodePlace encodes a place.
func EncodePlace(p LogPosition) []byte { return wire.Append(nil, p.fields) }

// DecodePlace reads what EncodePlace wrote.
func DecodePlace(b []byte) (p LogPosition, err error) {
	err = format.Decode(b, p.fields)
	return p, err
}

// EncodeReport encodes a report. News that does not fit is removed from r and left for the next report; if r.Gap is
// set, it is never reported.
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
