package progress

import (
	"slices"
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/transfer"
	"resonate/syncproto"
)

// This file counts the progress of uploads, and sends the totals to the peers. progress.go describes the whole.

// Outgoing counts what goes to one peer. The zero value is ready.
type Outgoing struct {
	since       time.Time // zero: nothing is under way
	done, total Count
	announced   bool      // the peer was sent the total
	recount     time.Time // the earliest time to count the rest again
	active      time.Time // when the peer last acknowledged something, or the total changed
	meter       meter

	// awaited has what is announced and not acknowledged, by path. A path that the peer requests while its announcement
	// is under way is announced twice, and counts once.
	awaited map[string]Count
}

// The files that are left are counted again after a pause that grows with their number, so that counting takes
// little of the loop's time.
const (
	leastPause   = 100 * time.Millisecond
	pausePerFile = 40 * time.Microsecond
)

// stuckTime is how long a transfer is shown without any progress. After that the status shows the cause instead.
const stuckTime = 30 * time.Second

// Announce counts the files that are announced with a path.
func (o *Outgoing) Announce(path string, c Count) {
	if c.Files == 0 {
		return
	}
	if o.awaited == nil {
		o.awaited = make(map[string]Count)
	}
	o.awaited[path] = c
}

// Awaits reports whether the files of a path were announced to the peer, and are not acknowledged yet.
func (o *Outgoing) Awaits(path string) bool { return o.awaited[path].Files > 0 }

// Finish counts a path that the peer has acknowledged.
func (o *Outgoing) Finish(path string, now time.Time) {
	o.done, o.active = o.done.Plus(o.awaited[path]), now
	delete(o.awaited, path)
}

// Update is called at the end of each turn. busy is whether anything is left to read, publish or send, and rest counts
// what is not announced yet. Update returns the message to send to the peer, or nil.
func (o *Outgoing) Update(now time.Time, busy bool, rest func() Count) (m *syncproto.Total) {
	if !busy {
		if o.announced {
			m = new(syncproto.Total)
		}
		*o = Outgoing{}
		return m
	}
	if now.Before(o.recount) {
		return nil
	}
	if o.since.IsZero() {
		o.since = now
	}
	left := rest()
	for _, c := range o.awaited {
		left = left.Plus(c)
	}
	o.recount = now.Add(leastPause + time.Duration(left.Files)*pausePerFile)
	total := o.done.Plus(left)
	if total == o.total {
		return nil
	}
	if o.total, o.active = total, now; total.Files < LongFiles && !o.announced {
		return nil
	}
	o.announced = true
	return &syncproto.Total{Files: uint64(total.Files), Bytes: uint64(total.Bytes)}
}

// Sending describes the long transfer that has the most left, or returns nil if there is none. large are the files that
// peers are fetching.
func Sending(peers []*Outgoing, large []transfer.SentFile, now time.Time) (most *control.Progress) {
	var reached, sent Count
	for _, f := range large {
		reached.Bytes, sent.Bytes = reached.Bytes+f.Reached, sent.Bytes+f.Sent
	}
	inFile := slices.ContainsFunc(large, func(f transfer.SentFile) bool { return f.Reached < f.Size })
	left := func(p *control.Progress) float64 {
		return control.TransferWeight(p.FilesTotal-p.Files, p.BytesTotal-p.Bytes)
	}
	for _, o := range peers {
		if o.since.IsZero() || len(large) == 0 && (now.Sub(o.active) > stuckTime || o.total.Files < LongFiles && o.done.Files == 0) {
			continue
		}
		done := o.done.Plus(reached)
		done.Bytes = min(done.Bytes, max(o.total.Bytes, o.done.Bytes)) // another peer may have reached that
		moving := inFile || o.done.Bytes > 0 && len(o.awaited) > 0 && now.Sub(o.active) < window
		if !isLong(o.total.atLeast(done), moving, now.Sub(o.since)) {
			continue
		}
		if p := o.meter.report("send", done, o.total, o.done.Plus(sent), o.since, now); most == nil || left(p) > left(most) {
			most = p
		}
	}
	return most
}
