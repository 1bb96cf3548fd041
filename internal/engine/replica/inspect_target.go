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

// This file decides when a sync pass has received enough.
//
// If a folder keeps changing, the two trees may never be equal, and the queues never empty, so a pass cannot wait for
// either. It sends a barrier to the peer instead. The versions that are queued here when the answer arrives become the
// target. Versions that follow from them without a later stamp, such as conflict copies and the files of a new
// directory, join it. The pass ends when each path of the target has arrived, has a problem, or changes faster than it
// can be fetched.

// A passTarget is the set of paths that this node has to receive in a pass with one peer.
type passTarget struct {
	ip   *inspector
	peer merkle.NodeID
	// asked is the session to which the barrier was sent. After a reconnection the barrier is sent again.
	asked   *peer
	barrier *barriers.Barrier

	paths map[string]*targetPath // those that have not arrived; nil: the target is not fixed yet
	// stamps has the highest stamp of each node at the time when the set of paths was fixed. A path whose version has a
	// later stamp is not added to the set.
	stamps merkle.Vector
}

// A targetPath is one of the paths that a sync pass has to receive. It has arrived once the tree has the version that
// was first queued for it, or a later one.
type targetPath struct {
	first    merkle.Vector
	current  *incoming
	tried    bool // the fetch of current has begun
	replaced int  // versions whose fetch had begun, and that a newer one has replaced
}

// maxReplaced is how often a path's download may be superseded by a newer version before a pass, one run of "resonate
// sync", gives the path up.
const maxReplaced = 5

// PassTarget returns a function that reports what a sync pass still has to receive from the peer with this ID.
func (ip *inspector) PassTarget(id string) control.PassTarget {
	node, _ := merkle.ParseNodeID(id) // an address that was not reached has none, and no session either
	t := &passTarget{ip: ip, peer: node}
	return func(ctx context.Context, fix bool) (control.Arrivals, error) {
		return loop.Call(ctx, ip.loop, func() (control.Arrivals, error) { return t.check(fix), nil })
	}
}

// isAnnounced reports whether the peer has answered the barrier, and so has announced all changes that it had then. It
// sends the barrier if the current session has not had one.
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

// check reports how many paths are still to arrive. If fix is set and the peer has announced all its changes, it first
// fixes the set of paths that the pass waits for.
func (t *passTarget) check(fix bool) (a control.Arrivals) {
	ip := t.ip
	if p := ip.peers[t.peer]; p != nil && ip.replication.LeftOutAt(p) != nil {
		a.Unconcerned = ip.needsUser(p, "") == nil
	}
	if ip.peers[t.peer] != t.asked { // the peer has reconnected, so the target is collected again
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

// update drops the paths that have arrived, and adds the newly queued ones whose versions have no stamp later than
// t.stamps. It also counts the downloads that newer versions have replaced.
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
