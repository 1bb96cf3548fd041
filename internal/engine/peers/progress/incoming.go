package progress

import (
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/transfer"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file counts the progress of downloads. progress.go describes the whole.

// Incoming counts what comes in from all peers. The zero value is ready.
type Incoming struct {
	since           time.Time // zero: nothing is under way
	announced, done Count
	totals          map[merkle.NodeID]Count // the total that each peer has reported for its transfer
	meter           meter
}

// Announce counts files that a peer has announced.
func (in *Incoming) Announce(c Count) {
	if in.since.IsZero() {
		in.since = time.Now()
	}
	in.announced = in.announced.Plus(c)
}

// Withdraw takes files that Announce has counted out of the total again.
func (in *Incoming) Withdraw(c Count) { in.announced = in.announced.Plus(Count{-c.Files, -c.Bytes}) }

// Finish counts announced files that have been applied or dropped.
func (in *Incoming) Finish(c Count) { in.done = in.done.Plus(c) }

// Expect notes the total of a peer's transfer. nil or zero ends that transfer.
func (in *Incoming) Expect(peer merkle.NodeID, m *syncproto.Total) {
	if m == nil || m.Files == 0 {
		delete(in.totals, peer)
		return
	}
	if in.totals == nil {
		in.totals = make(map[merkle.NodeID]Count)
	}
	in.totals[peer] = Count{int(m.Files), int64(m.Bytes)}
	in.Announce(Count{})
}

// Idle is called when no announced file is left. It resets the count, unless a peer has reported that more will follow.
func (in *Incoming) Idle() {
	if len(in.totals) == 0 {
		*in = Incoming{}
	}
}

// Partial is what has arrived of the files that are not in place yet.
type Partial struct {
	Fetching Names

	there, fetched int64
	offered        Count
	since          time.Time
}

// Add counts a file that is partly here. there is how many of its bytes are present, and fetched how many of those were
// downloaded.
func (p *Partial) Add(there, fetched int64) { p.there, p.fetched = p.there+there, p.fetched+fetched }

// AddJob counts and names a file that is fetched block by block.
func (p *Partial) AddJob(path string, size int64, j *transfer.Job) {
	there, fetched := j.There()
	p.Add(there, fetched)
	p.Fetching.Add(control.Transfer{Path: path, Bytes: there, Size: size})
}

// AddBundle names the first of the files that travel with a directory.
func (p *Partial) AddBundle(dir string, b merkle.Bundle) {
	for _, f := range b[:min(len(b), maxNames)] {
		p.Fetching.Add(control.Transfer{Path: merkle.Join(dir, f.Name), Size: f.Size})
	}
}

// Offered counts a file whose download began at since, while its sender was still hashing it and could not announce it.
// If it is still not announced, it is added to the total.
func (p *Partial) Offered(e *merkle.Entry, since time.Time, announced bool) {
	if !announced {
		p.offered = p.offered.Plus(Of(e))
	}
	if p.since.IsZero() || since.Before(p.since) {
		p.since = since
	}
}

// Report describes the transfer, or returns nil if no long one is under way.
func (in *Incoming) Report(p Partial, now time.Time) *control.Progress {
	total := in.announced.Plus(p.offered)
	for _, announced := range in.totals { // several peers mostly send the same files
		total = total.atLeast(announced)
	}
	since := in.since
	if since.IsZero() || !p.since.IsZero() && p.since.Before(since) {
		since = p.since
	}
	done := in.done.Plus(Count{Bytes: p.there})
	if !isLong(total.atLeast(done), len(p.Fetching) > 0, now.Sub(since)) {
		in.meter = meter{}
		return nil
	}
	return in.meter.report("receive", done, total, in.done.Plus(Count{Bytes: p.fetched}), since, now)
}
