package replica

import (
	"context"
	"fmt"
	"maps"

	"resonate/internal/control"
	"resonate/internal/engine/peers/barriers"
	"resonate/internal/engine/state/loop"
	"resonate/merkle"
)

// A passTarget is what this node has to receive in a pass with one peer. The trees of a folder that keeps changing may
// never be equal, and its queues never empty. So the target is the versions that are queued when the peer has answered
// a barrier, and those of no later stamps that follow from them, such as conflict copies and the files of a bundle.
type passTarget struct {
	ip      *inspector
	peer    merkle.NodeID
	asked   *peer // the session that has got the barrier
	barrier *barriers.Barrier

	paths  map[string]*targetPath // those that have not arrived; nil: the target is not fixed yet
	stamps merkle.Vector          // the highest when it was fixed
}

// A targetPath is a path of a passTarget. Any version that has seen the first one will do.
type targetPath struct {
	first    merkle.Vector
	current  *incoming
	tried    bool // the fetch of current has begun
	replaced int  // versions whose fetch had begun, and that a newer one has replaced
}

// maxReplaced is after how many such versions a pass gives a path up.
const maxReplaced = 5

// PassTarget returns the target of a pass with the peer that has this ID.
func (ip *inspector) PassTarget(id string) control.PassTarget {
	node, _ := merkle.ParseNodeID(id) // an address that was not reached has none, and no session either
	t := &passTarget{ip: ip, peer: node}
	return func(ctx context.Context, fix bool) (control.Arrivals, error) {
		return loop.Call(ctx, ip.loop, func() (control.Arrivals, error) { return t.check(fix), nil })
	}
}

// isAnnounced reports whether the peer has announced all that it had at the first call. It asks the peer.
func (t *passTarget) isAnnounced() bool {
	switch p := t.ip.peers[t.peer]; {
	case p == nil || !t.barrier.Passed():
	case p == t.asked && (t.barrier == nil || len(t.barrier.Answered()) > 0):
		return true
	default:
		t.asked, t.barrier = p, t.ip.barriers.AskBehindAll(p)
	}
	return false
}

func (t *passTarget) check(fix bool) (a control.Arrivals) {
	ip := t.ip
	if p := ip.peers[t.peer]; p != nil && ip.replication.LeftOutAt(p) != nil {
		a.Unconcerned = ip.needsUser(p, "") == nil
	}
	if ip.peers[t.peer] != t.asked { // what the last session had announced is dropped
		t.paths = nil
	}
	if t.paths == nil && fix && t.isAnnounced() {
		t.paths, t.stamps = make(map[string]*targetPath), ip.catalog.StampsAfter(0)
	}
	if t.paths == nil {
		for _, p := range ip.paths.with(inbound) {
			if !p.is(troubled) {
				a.Left++
			}
		}
		return a
	}
	t.update()
	a.Fixed, a.Busy = true, !t.stamps.Covers(ip.catalog.StampsAfter(0))
	first := ""
	for path, p := range t.paths {
		if p.replaced < maxReplaced && !ip.at(path).is(troubled) {
			a.Left, a.Fetching = a.Left+1, a.Fetching || p.current.inProgress()
		} else if first == "" || path < first {
			first = path
		}
	}
	if first != "" && ip.at(first).is(troubled) {
		problem := ip.problems.First(first)
		a.Problem = fmt.Sprintf("%s: %s (%s)", first, problem.Cause, problem.Remedy)
	} else if first != "" {
		a.Problem = first + ": it changes faster than it can be sent (close it in the program that writes it, or ignore it)"
	}
	return a
}

// update drops the paths that have arrived, adds those that belong to the target, and counts the replaced versions.
func (t *passTarget) update() {
	ip := t.ip
	maps.DeleteFunc(t.paths, func(path string, p *targetPath) bool {
		in, synced := ip.at(path).first(), ip.tree.Get(path)
		return in == nil || ip.wasOnlyRead(path) || in != p.current && !in.own && synced != nil && synced.Version.Vector.Covers(p.first)
	})
	for path, state := range ip.paths.with(inbound) {
		in, p := state.first(), t.paths[path]
		if p == nil {
			if !t.stamps.Covers(in.theirs.Version.Vector) || ip.backlog.isOnlyDemanded(in) || ip.wasOnlyRead(path) {
				continue
			}
			p = &targetPath{first: in.theirs.Version.Vector, current: in}
			t.paths[path] = p
		}
		if in != p.current {
			if p.tried || p.current.tries > 0 {
				p.replaced++
			}
			p.current, p.tried = in, false
		}
		p.tried = p.tried || in.inProgress()
	}
}
