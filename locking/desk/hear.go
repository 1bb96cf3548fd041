package desk

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// News of the locks of all nodes are told to nodes where somebody listens. Such a node says to the leader, every now
// and then, up to where it has heard all; the leader tells what came after that, and from then on what happens as it
// does. So it does not matter what gets lost on the way, and another leader goes on where the one before has ended:
// each voter remembers the same. Where there is no line between the two, a member that has both passes on what is said.

// Heard is what a node hears of the locks of all.
type Heard struct {
	locking.Report
	Last time.Time // of a gap: until when all was heard
}

// hearing is what this node has heard, while somebody listens here. The desk's mutex guards it.
type hearing struct {
	listeners int
	ready     chan struct{}  // closed when begun
	begun     bool           // at is known
	late      bool           // listeners have been told to have begun before that
	table     quorum.TableID // that at is of
	at        locking.Place  // up to which all was heard
	last      time.Time      // when that was so
	number    uint64         // of the question
	of        *line          // to whom that was put
	about     quorum.TableID // and about which table
	again     time.Duration  // when the next one is due
	pause     time.Duration  // from question to question, while there is no answer
	told      []Heard        // on the way to Config.Hear
}

// hearer is a node that wants to be told news, where this node leads.
type hearer struct {
	number uint64
	how    byte          // what is to be told first
	at     locking.Place // up to which all was told
	due    bool          // it is to be answered, whether there are news or not
	by     locking.NodeID
	until  time.Duration // it has to ask again until then
}

// What a question for news says of what is to be told first.
const (
	hearAfter byte = 0 // all after a place
	hearBegin byte = 1 // what happens from now on
	hearHeld  byte = 2 // what is held
)

const (
	hearRetry    = 250 * time.Millisecond // until a question is put again that has no answer; then twice as long each time
	hearInterval = 10 * time.Second       // until another is put after an answer
	hearPatience = 4 * hearInterval       // how long a node is told news that does not ask again
	leaderless   = time.Second            // how long who listens waits for a leader, as after the start
)

// Listen has Config.Hear be told the news of all nodes' locks, until stop is called. It returns when it is known from
// where on; where no leader says so for a while, and soon where there is none, before that: then what was missed is told
// as a gap.
func (d *Desk) Listen(ctx context.Context) (stop func()) {
	d.mu.Lock()
	h := &d.hearing
	if h.listeners++; h.listeners == 1 {
		h.ready = make(chan struct{})
	}
	ready, wait := h.ready, patience
	if d.keeper == nil && d.towardsLeader() == nil {
		wait = leaderless
	}
	d.mu.Unlock()
	d.wake()
	limit := time.NewTimer(wait)
	defer limit.Stop()
	select {
	case <-ready:
	case <-ctx.Done():
	case <-d.ctx.Done():
	case <-limit.C:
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
			*h = hearing{}
		}
	}
}

// hear hears what there is to hear, tells others what they want to hear, and returns what this node has heard, and when
// to look again. The caller holds the mutex.
func (d *Desk) hear(now time.Duration) (told []Heard, next time.Duration) {
	h := &d.hearing
	d.tellNews(now)
	if h.listeners == 0 {
		return nil, mostIdle
	}
	table, l := d.status.Table, d.towardsLeader()
	next = hearInterval
	switch {
	case d.keeper != nil:
		h.of = nil
		for more := true; more; {
			how, at := h.wants(table)
			r := d.report(how, at, now)
			h.take(table, r)
			more = len(r.News) > 0 && !r.Gap
		}
	case l != nil:
		if l != h.of || h.about != table {
			h.of, h.about, h.again, h.pause = l, table, now, hearRetry
		}
		if now >= h.again {
			d.askForNews(now)
		}
		next = h.again - now
	}
	told, h.told = h.told, nil
	return told, next
}

// askForNews tells the leader up to where this node has heard all. The caller holds the mutex.
func (d *Desk) askForNews(now time.Duration) {
	h := &d.hearing
	d.asked++
	h.number, h.again, h.pause = d.asked, now+h.pause, min(2*h.pause, hearInterval)
	how, at := h.wants(h.about)
	h.of.send(frameHear, append(append(binary.BigEndian.AppendUint64(nil, h.number), how), locking.EncodePlace(at)...))
}

// wants returns what is to be heard next, from who leads a table.
func (h *hearing) wants(table quorum.TableID) (how byte, at locking.Place) {
	switch {
	case !h.begun && !h.late:
		return hearBegin, at
	case !h.begun || h.table != table:
		return hearHeld, at
	}
	return hearAfter, h.at
}

// take takes in news. It returns false where some before them are missing.
func (h *hearing) take(table quorum.TableID, r locking.Report) bool {
	last := h.last
	switch {
	case r.Gap || !h.begun:
		h.at = r.Upto
	case r.After.Compare(h.at) > 0 || h.table != table:
		return false
	default:
		r.News = slices.DeleteFunc(r.News, func(n locking.News) bool { return n.At.Compare(h.at) <= 0 })
		if r.Upto.Compare(h.at) > 0 {
			h.at = r.Upto
		}
	}
	if h.table, h.last = table, time.Now(); !h.begun {
		h.begun = true
		close(h.ready)
	}
	if r.Gap || len(r.News) > 0 {
		h.told = append(h.told, Heard{r, last})
	}
	return true
}

// report tells news of this node's table. The caller holds the mutex.
func (d *Desk) report(how byte, at locking.Place, now time.Duration) locking.Report {
	switch how {
	case hearBegin:
		return d.past.Begin(d.table)
	case hearHeld:
		return d.past.Held(d.table)
	}
	return d.past.Report(d.table, at, now)
}

// tellNews tells other nodes what they want to hear, where this node leads. The caller holds the mutex.
func (d *Desk) tellNews(now time.Duration) {
	if d.keeper == nil {
		clear(d.hearers)
	}
	for id, x := range d.hearers {
		by := d.lines[x.by]
		if by == nil || now > x.until {
			delete(d.hearers, id)
			continue
		}
		for {
			r := d.report(x.how, x.at, now)
			if !x.due && len(r.News) == 0 {
				break
			}
			content := append(binary.BigEndian.AppendUint64(nil, x.number), locking.EncodeReport(&r)...)
			x.how, x.at, x.due = hearAfter, r.Upto, false
			if id == x.by {
				by.send(frameNews, content)
			} else {
				by.send(framePass, slices.Concat(id[:], []byte{frameNews}, content))
			}
		}
	}
}

// wantsNews takes in that a node wants to be told news, which it says itself or by way of another.
func (d *Desk) wantsNews(id, by locking.NodeID, content []byte) error {
	number, rest, err := numbered(content)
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
	switch l := d.leader(); {
	case d.keeper != nil && (d.hearers[id] != nil || len(d.hearers) < maxCarried):
		d.hearers[id] = &hearer{number: number, how: rest[0], at: at, due: true, by: by, until: now + hearPatience}
		d.wake()
	case d.keeper == nil && l != nil && id == by:
		l.send(framePassed, slices.Concat(id[:], []byte{frameHear}, content))
	}
	return nil
}

// newsCame takes in what the leader tells, itself or by way of another.
func (d *Desk) newsCame(by locking.NodeID, content []byte) error {
	number, rest, err := numbered(content)
	if err != nil {
		return err
	}
	r, err := locking.DecodeReport(rest)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	h := &d.hearing
	if h.listeners == 0 || number != h.number || h.of == nil || h.of.id != by || h.about != d.status.Table {
		return nil
	}
	h.again, h.pause = d.now()+hearInterval, hearRetry
	if !h.take(h.about, r) {
		h.again = 0
	}
	d.wake()
	return nil
}
