package pass

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/control"
)

// A Folder is the local replica.
type Folder interface {
	BriefStatus(ctx context.Context) (control.Status, error)
	// Wait returns when all connected peers have what is in the folder now.
	Wait(ctx context.Context, path string) error
	// Scan returns when the changes made in the folder so far have been found and read.
	Scan(ctx context.Context) error
	// Publish returns when those changes are in the tree.
	Publish(ctx context.Context) error
	// PassTarget follows what this node has to receive in a pass with the peer that has this ID.
	PassTarget(id string) control.PassTarget
	// AfterPass reports what differs from the peer with that ID because of this side, and the merges since a time.
	AfterPass(ctx context.Context, id string, since time.Time) (control.PassSide, error)
	// AwaitBases returns when the bases for later merges are stored.
	AwaitBases(ctx context.Context) error
}

// A report is how far one node is with a peer. It is sent as a line of JSON: see docs/dev/protocol.md.
type report struct {
	Scanned  bool   `json:"scanned"`
	Synced   bool   `json:"synced"`            // the peer has had all that was in the folder when the pass began
	Queued   bool   `json:"queued"`            // files of the target are still to be received
	Unsent   bool   `json:"unsent,omitempty"`  // changes that the scan has found are neither published nor held yet
	Wait     string `json:"wait,omitempty"`    // what the first of those waits for, without any path
	Problem  string `json:"problem,omitempty"` // what keeps the folder from being in sync until a user acts
	Activity string `json:"activity"`          // changes whenever work is done

	Targets bool `json:"targets,omitempty"` // always set, because release 0.8 asks for no target otherwise
	Arrived int  `json:"arrived,omitempty"` // the number of its target, if all of that has arrived or is reported
	Busy    bool `json:"busy,omitempty"`    // the folder has changed since that was fixed

	Side *control.PassSide `json:"side,omitempty"` // only in the answer to a request, which has nothing else
}

// maxReport limits the line of a report, in bytes.
const maxReport = 64 << 10

// busyTime is how long equal trees are awaited after the peers have everything. The trees of a folder that changes all
// the time may never be equal.
const busyTime = 5 * time.Second

// A side follows the local folder from the start of a pass.
type side struct {
	scanned, published atomic.Bool
	delivered          atomic.Pointer[time.Time] // when Folder.Wait returned
	news               chan struct{}             // has a token when the next status is due at once
}

func newSide() *side { return &side{news: make(chan struct{}, 1)} }

// wake ends the pause before the next status.
func (s *side) wake() {
	select {
	case s.news <- struct{}{}:
	default:
	}
}

// follow records the steps of the folder until ctx is done.
func (s *side) follow(ctx context.Context, f Folder) {
	if f.Scan(ctx) != nil {
		return
	}
	if s.scanned.Store(true); f.Publish(ctx) != nil {
		return
	}
	if s.published.Store(true); f.Wait(ctx, "") == nil {
		s.delivered.Store(new(time.Now()))
		s.wake()
	}
}

// A snapshot is a status with the steps that were complete before it was taken.
type snapshot struct {
	control.Status
	scanned, published, delivered bool
}

func (s *side) snapshot(ctx context.Context, f Folder) (now snapshot, err error) {
	at := s.delivered.Load()
	now.scanned, now.published, now.delivered = s.scanned.Load(), s.published.Load(), at != nil && time.Since(*at) >= busyTime
	now.Status, err = f.BriefStatus(ctx)
	return now, err
}

// A target is what a side has to receive from one peer. The node that makes the pass numbers them from 1. Target 0 is
// not fixed: it is all that is on its way.
type target struct {
	number int
	follow control.PassTarget
}

// check returns the state of the target with that number, for the peer with that ID.
func (t *target) check(ctx context.Context, f Folder, id string, number int) (control.Arrivals, error) {
	if t.follow == nil || number != t.number || number == 0 {
		t.number, t.follow = number, f.PassTarget(id)
	}
	return t.follow(ctx, number > 0)
}

// reportOn describes the state with one peer, whose target with that number has the arrivals a. last is the previous
// report on it.
func (s snapshot) reportOn(p control.Peer, number int, a control.Arrivals, last report) report {
	r := report{Scanned: s.scanned, Unsent: !s.published, Queued: a.Left > 0 || number > 0 && !a.Fixed, Targets: true, Busy: a.Busy}
	switch {
	case s.State == "held" && !a.Unconcerned:
		r.Problem = "changes are held and need approval (see: resonate held)"
	case s.Blocked != "" && !a.Unconcerned:
		r.Problem = s.Blocked
	default:
		r.Problem = a.Problem
	}
	r.Problem = r.Problem[:min(len(r.Problem), maxReport/8)]
	if i := slices.IndexFunc(s.Waits, func(w control.Wait) bool { return !w.Incoming }); i >= 0 && r.Unsent {
		r.Wait = s.Waits[i].Summary
	}
	if a.Fixed && a.Left == 0 {
		r.Arrived = number
	}
	r.Synced = last.Synced || s.published && r.Problem == "" && (p.InSync || s.delivered)
	r.Activity = s.activity(p, number, a)
	return r
}

// activity returns a text that changes with each progress. Once the target is fixed, neither later changes nor the
// retries of reported files are any.
func (s snapshot) activity(p control.Peer, number int, a control.Arrivals) string {
	var work control.Progress
	if s.Progress != nil {
		work = *s.Progress
	}
	switch {
	case !a.Fixed:
		return fmt.Sprint(s.Roots.State, p.ToSend, p.ToReceive, s.BytesSent+s.BytesReceived, work.Files, work.Bytes)
	case a.Fetching:
		return fmt.Sprint(number, a.Left, s.BytesReceived, work.Files, work.Bytes)
	}
	return fmt.Sprint(number, a.Left)
}

// Serve reports on a stream that the peer with that ID has opened for its pass, until the stream or ctx ends, or the
// peer's request is answered. It closes the stream.
func Serve(ctx context.Context, f Folder, id string, stream io.ReadWriteCloser) {
	ctx, cancel := context.WithCancel(ctx)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer stream.Close()
	defer cancel()
	defer context.AfterFunc(ctx, func() { stream.Close() })()

	reporting, stopReports := context.WithCancel(ctx)
	defer stopReports()
	s := newSide()
	var number atomic.Int64 // of the target
	reported := make(chan struct{})
	wg.Go(func() { s.follow(reporting, f) })
	wg.Go(func() {
		defer close(reported)
		if s.report(reporting, f, id, &number, stream); reporting.Err() == nil {
			cancel()
		}
	})
	begun, err := readRequests(stream, func(n int) { number.Store(int64(n)); s.wake() })
	if err != nil {
		return
	}
	wg.Go(func() {
		_, _ = stream.Read(make([]byte, 1)) // the peer sends nothing more but the end
		cancel()
	})
	stopReports()
	<-reported
	finishHere(ctx, f, id, begun, stream)
}

// report writes a line whenever the state with a peer changes, until ctx ends or something fails.
func (s *side) report(ctx context.Context, f Folder, id string, number *atomic.Int64, stream io.Writer) {
	var last report
	var t target
	for begun := time.Now(); s.pace(ctx, begun); {
		now, err := s.snapshot(ctx, f)
		i := slices.IndexFunc(now.Peers, func(p control.Peer) bool { return p.ID == id })
		if err != nil || i < 0 {
			return
		}
		arrivals, err := t.check(ctx, f, id, int(number.Load()))
		if err != nil {
			return
		}
		if r := now.reportOn(now.Peers[i], t.number, arrivals, last); r != last {
			if last = r; json.NewEncoder(stream).Encode(r) != nil {
				return
			}
		}
	}
}

// readReports calls each with the reports on a stream, until it ends or has an invalid line.
func readReports(stream io.Reader, each func(report)) {
	lines := bufio.NewScanner(stream)
	for lines.Buffer(nil, maxReport); lines.Scan(); {
		var r report
		if json.Unmarshal(lines.Bytes(), &r) != nil {
			return
		}
		each(r)
	}
}

// pace sleeps until the next status request of a pass is due: soon at first, and later in a long pass, where requests
// cost more. The interval is reset when the peers have everything. It returns false if ctx is done.
func (s *side) pace(ctx context.Context, begun time.Time) bool {
	const tick = 10 * time.Millisecond
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for slept := tick; ; slept += tick {
		select {
		case <-ticker.C:
		case <-s.news:
			return ctx.Err() == nil
		case <-ctx.Done():
			return false
		}
		interval := time.Since(begun) / 8
		if at := s.delivered.Load(); at != nil {
			interval = time.Since(*at) / 40
		}
		if slept > min(interval, time.Second/2) {
			return true
		}
	}
}
