// Package pass decides when one pass of "resonate sync" is over. The replica does the syncing.
//
// Equal trees do not show that two folders are in sync: a node that has just started may not have scanned its folder
// yet. So the node that makes the pass opens a stream to each peer. The peer scans, and reports there when this node
// has everything, or what prevents that. A peer is given up if it cannot be reached, or if nothing happens for too
// long. In the end both sides sum up what still differs (finish.go).
//
// The trees of a folder that keeps changing may never be equal. So each side gets a fixed target, which is what the
// other has published, and only work on that is progress (target.go).
package pass

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"resonate/internal/control"
)

const (
	retryTime   = 10 * time.Second // how long a peer is dialled again after a failure
	stallTime   = time.Minute      // how long a pass waits while nothing happens
	problemTime = 3 * time.Second  // the same, if either side reports a problem
	lockTime    = 15 * time.Second // the same, if other changes still wait to be published, as for a lock
	guessTime   = time.Second      // how long a peer that sends no reports must stay in sync
)

// An Opener opens the stream of reports from the connected peer with that ID. The error is errors.ErrUnsupported if
// this node gets none, because it is a guest.
type Opener func(ctx context.Context, id string) (io.ReadWriteCloser, error)

// Run makes a pass: see control.Syncer. The caller has the addresses dialled.
func Run(ctx context.Context, f Folder, open Opener, addresses []string) ([]control.PeerSync, error) {
	ctx, cancel := context.WithCancel(ctx)
	r := &run{open: open, addresses: addresses, begun: time.Now(), side: newSide()}
	defer r.wg.Wait()
	defer cancel()
	r.wg.Go(func() { r.side.follow(ctx, f) })
	for r.side.pace(ctx, r.begun) {
		now, err := r.side.snapshot(ctx, f)
		switch {
		case ctx.Err() != nil:
		case err != nil:
			return nil, err
		case now.Paused != nil:
			return nil, control.ErrPaused
		case r.step(ctx, f, now):
			return r.results(ctx, f), nil
		}
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return nil, context.Cause(ctx)
	}
	if len(r.peers) == 0 {
		return nil, control.ErrTimeout
	}
	return r.results(ctx, f), nil
}

// A run is one pass.
type run struct {
	open      Opener
	addresses []string
	begun     time.Time
	side      *side
	peers     []*peer
	wg        sync.WaitGroup
}

// A peer is the state of the pass with one other node.
type peer struct {
	control.Peer
	over    bool                 // it is in sync, or was given up
	cause   string               // why it is not in sync yet
	details *control.PassDetails // at the end

	here      report
	there     atomic.Pointer[report]
	listening atomic.Bool // a goroutine reads its reports
	silent    atomic.Bool // it sends no reports
	targets   *targets

	checked  time.Time     // when the last step was taken
	away     time.Duration // how long it was not connected since the tree last changed
	root     string
	activity string
	active   time.Time // when activity last changed
	blocked  time.Time // since when there is a problem; zero: there is none
	unsent   time.Time // when a side last had changes to publish, while there was a problem
	settled  time.Time // since when a silent peer is in sync; zero: it is not
}

// step takes in a status, and reports whether the pass is over.
func (r *run) step(ctx context.Context, f Folder, s snapshot) bool {
	now := time.Now()
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool { return p.isReplaced(s.Peers) })
	for _, p := range s.Peers {
		if p.Witness || p.State == "self" && len(r.addresses) == 0 {
			continue
		}
		if known := r.find(p); known != nil {
			known.Peer = p
		} else if len(r.addresses) == 0 || slices.Contains(r.addresses, p.Address) {
			r.peers = append(r.peers, &peer{Peer: p, checked: now, active: now, targets: newTargets()})
		}
	}
	waiting, synced := 0, 0
	for _, p := range r.peers {
		if !p.over && p.State == "connected" && !p.silent.Load() && !p.listening.Swap(true) {
			id := p.ID
			r.wg.Go(func() { r.listen(ctx, p, id) })
		}
		if !p.over {
			// If the folder has stopped, the next status says so.
			if arrivals, err := p.targets.own.check(ctx, f, p.ID, p.targets.current()); err == nil {
				p.step(s, arrivals, now)
			}
		}
		if p.over && p.cause == "" {
			synced++
		} else if !p.over && !p.optional() {
			waiting++
		}
	}
	// A peer that has to dial this node is awaited only if there is no other.
	return waiting == 0 && (synced > 0 || !slices.ContainsFunc(r.peers, func(p *peer) bool { return !p.over }))
}

// find returns the state for a peer of a status, or nil. An address has no ID until it is reached.
func (r *run) find(p control.Peer) *peer {
	var found *peer
	r.peers = slices.DeleteFunc(r.peers, func(q *peer) bool {
		if !(q.ID == p.ID && p.ID != "" || q.ID == "" && q.Address == p.Address) {
			return false
		}
		found = cmp.Or(found, q)
		return found != q // an address has turned out to be that of a member
	})
	return found
}

// isReplaced reports whether p is no longer listed, and another node has its address, as in a container that was made
// again.
func (p *peer) isReplaced(listed []control.Peer) bool {
	hasID := func(q control.Peer) bool { return q.ID == p.ID }
	hasAddress := func(q control.Peer) bool { return q.Address == p.Address }
	return p.ID != "" && p.Address != "" && !slices.ContainsFunc(listed, hasID) && slices.ContainsFunc(listed, hasAddress)
}

// listen reads the reports of one session. A peer that was in sync stays so.
func (r *run) listen(ctx context.Context, p *peer, id string) {
	defer p.listening.Store(false)
	stream, err := r.open(ctx, id)
	if err != nil {
		p.silent.Store(errors.Is(err, errors.ErrUnsupported))
		return
	}
	defer stream.Close()
	defer context.AfterFunc(ctx, func() { stream.Close() })()
	listening, stop := context.WithCancel(ctx)
	defer stop()
	r.wg.Go(func() { p.targets.send(listening, stream) })
	readReports(stream, func(there report) {
		wasSynced := p.remote().Synced
		there.Synced = there.Synced || wasSynced
		if p.there.Store(&there); there.Synced && !wasSynced {
			r.side.wake()
		}
	})
}

// remote returns the peer's last report. Without one, the peer is not taken to be scanning, which may take any time.
func (p *peer) remote() report { return *cmp.Or(p.there.Load(), &report{Scanned: true}) }

// optional reports whether p is not connected and is not being dialled.
func (p *peer) optional() bool { return p.State == "away" && p.NextTry == nil }

// step decides whether the pass with p is over.
func (p *peer) step(s snapshot, arrivals control.Arrivals, now time.Time) {
	if p.root != s.Roots.State {
		p.root, p.away = s.Roots.State, 0
	}
	if p.State != "connected" {
		p.away += now.Sub(p.checked)
	}
	p.checked = now
	p.here = s.reportOn(p.Peer, p.targets.own.number, arrivals, p.here)
	there := p.remote()
	if p.silent.Load() {
		there = p.guess(now)
	}
	if a := p.here.Activity + there.Activity; a != p.activity || !p.here.Scanned || !there.Scanned {
		p.activity, p.active = a, now
	}
	hasReported := p.there.Load() != nil || p.silent.Load()
	arrived := hasReported && p.State == "connected" && p.targets.advance(p.here, there, now)
	switch {
	case p.here.Synced && there.Synced, arrived:
		p.over, p.cause = true, ""
	case p.State != "connected":
		p.cause = cmp.Or(p.Error, "not connected")
		p.over = p.State == "self" || p.away >= stallTime || p.away >= retryTime && (p.Error != "" || p.optional())
	case p.here.Problem != "" || there.Problem != "":
		p.cause = cmp.Or(p.here.Problem, "on that machine: "+there.Problem)
		if p.blocked.IsZero() || !p.here.Scanned || !there.Scanned {
			p.blocked = now
		}
		maxWait := problemTime
		if p.here.Unsent || there.Unsent {
			maxWait, p.unsent = lockTime, now
		}
		countsRetries := p.targets.stage < allChanges // as activity
		idle := now.Sub(p.active) >= maxWait || countsRetries && now.Sub(p.blocked) >= maxWait && !p.here.Queued && !there.Queued
		p.over = idle && (maxWait == lockTime || now.Sub(p.unsent) >= problemTime) // what was just published is sent first
	default:
		p.blocked, p.cause = time.Time{}, p.workLeft(there, s.Waits)
		if p.over = now.Sub(p.active) >= stallTime; p.over {
			p.cause = "no progress for a minute; " + p.cause
		}
	}
}

// workLeft says what the pass with a connected peer waits for, if neither side has a problem.
func (p *peer) workLeft(there report, waits []control.Wait) string {
	var waiting string
	if i := slices.IndexFunc(waits, func(w control.Wait) bool { return w.NodeID == "" || w.NodeID == p.ID }); i >= 0 {
		waiting = "; " + waits[i].String()
	}
	switch {
	case !p.here.Scanned || !there.Scanned:
		return "the scan has not finished"
	case p.ToSend.Files+p.ToReceive.Files > 0:
		return fmt.Sprintf("files left to send: %d, to receive: %d%s", p.ToSend.Files, p.ToReceive.Files, waiting)
	case p.there.Load() == nil && !p.silent.Load():
		return "it is connected, but has not reported its state"
	case p.here.Unsent && waiting != "":
		return "changes are not sent yet" + waiting
	case there.Unsent && there.Wait != "":
		return "on that machine, a change is not sent yet: " + there.Wait
	case p.here.Unsent:
		return "changes are still being read, or wait for a lock"
	case there.Unsent:
		return "on that machine: changes are still being read, or wait for a lock"
	}
	return "no files are left to send or receive, but the folders are not confirmed to be equal yet"
}

// guess makes up the report that a member does not send to a guest. A peer sends its root once it has scanned its
// folder and has nothing left to send.
func (p *peer) guess(now time.Time) report {
	if !p.InSync || !p.RootSent {
		p.settled = time.Time{}
	} else if p.settled.IsZero() {
		p.settled = now
	}
	return report{
		Scanned: true, Unsent: !p.RootSent, Synced: !p.settled.IsZero() && now.Sub(p.settled) >= guessTime,
		Arrived: p.targets.current(), // it receives nothing from a guest
	}
}

// results finishes the pass.
func (r *run) results(ctx context.Context, f Folder) (list []control.PeerSync) {
	r.finish(ctx, f)
	for _, p := range r.peers {
		list = append(list, control.PeerSync{
			Name: p.Called(), Address: p.Address, InSync: p.cause == "", Cause: p.cause, Optional: p.cause != "" && p.optional(),
			Details: p.details,
		})
	}
	return list
}
