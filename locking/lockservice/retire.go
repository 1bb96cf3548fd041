package lockservice

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/locking"
	"resonate/locking/quorum"
)

// This file keeps locks available when a member is removed. Members disconnect a node as soon as they learn that it was
// removed. But moving its vote may need that node: it may be the only voter, or part of the only majority. So a node is
// retired before it is removed:
//
//  1. The requester (Retire) repeatedly asks all its peers, which forward the request to the leader.
//  2. For retiredFor, the leader chooses the voters as if the node were already removed (voters.go).
//  3. The leader confirms when the node has no vote, or no other node could take it.
//  4. The caller removes the member, and each node calls Forget, which ends the member's locks.
//
// If voters were removed without these steps, the others may never form a majority again. needsTakeOver detects that.

const (
	retireStep = 200 * time.Millisecond // interval between the requests to move a member's vote
	// maxRetiring limits the wait for the leader to confirm that a member can be removed. It allows for an election and
	// for voters that are asleep.
	maxRetiring = 15 * time.Second
	// retiredFor is how long the notice of a node's coming removal keeps it from being chosen as a voter. By then the
	// node is removed, or the requester has given up.
	retiredFor     = 10 * time.Second
	maxRetirements = 1024
)

// retirements is the state of the nodes that are about to be removed. The lock service's mutex guards its maps.
type retirements struct {
	until     map[locking.NodeID]time.Duration // when each node may vote again
	requests  map[retireRequest]bool           // the requests that this node, as the leader, has yet to answer
	confirmed map[locking.NodeID]bool          // this node's own requests, and whether the leader has answered
	due       chan struct{}                    // signals that the voters should be reviewed
}

type retireRequest struct{ by, node locking.NodeID }

func newRetirements() retirements {
	return retirements{
		until: make(map[locking.NodeID]time.Duration), requests: make(map[retireRequest]bool),
		confirmed: make(map[locking.NodeID]bool), due: make(chan struct{}, 1),
	}
}

// Retire prepares the removal of a member, which may be this node. It returns when the locks no longer depend on that
// member, or when that cannot be achieved: see Status.NeedsTakeOver. It fails only if ctx ends.
func (d *Service) Retire(ctx context.Context, id locking.NodeID) error {
	if !d.expectsLeader() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, maxRetiring)
	defer cancel()
	if id == d.c.Node {
		d.returnDelegations(limited) // the others would have to wait until its session expires
	}
	d.mu.Lock()
	d.retirements.confirmed[id] = false
	d.mu.Unlock()
	for confirmed := false; !confirmed && limited.Err() == nil && d.ctx.Err() == nil; {
		d.requestRetirement(id)
		step, done := context.WithTimeout(limited, retireStep)
		d.waitUntil(step, func() bool { return d.retirements.confirmed[id] })
		done()
		d.mu.Lock()
		confirmed = d.retirements.confirmed[id]
		d.mu.Unlock()
	}
	return context.Cause(ctx)
}

// expectsLeader reports whether this node reaches a leader, or should after an election or a hand-over of the only
// vote.
func (d *Service) expectsLeader() bool {
	s := d.Status()
	reached, all := d.Voters()
	own := d.quorum.TableState()
	d.mu.Lock()
	defer d.mu.Unlock()
	led := s.Leads != locking.NodeID{} || s.Through != locking.NodeID{}
	sealed := s.Role == quorum.Voter && len(s.Voters) == 0 && s.Problem == nil
	gave := own.Offer != quorum.LogID{} && d.links[nodeOf(own.Recipient)] != nil
	return led || 2*len(reached) > all || sealed || gave || d.receivesVote()
}

// receivesVote reports whether a peer that was the only voter has handed its vote to this node or another peer, which
// has yet to start the log. The caller holds the mutex.
func (d *Service) receivesVote() bool {
	for _, l := range d.links {
		recipient := nodeOf(l.announced.Recipient)
		if l.announced.Offer != (quorum.LogID{}) && !d.removed[recipient] && (recipient == d.c.Node || d.links[recipient] != nil) {
			return true
		}
	}
	return false
}

// requestRetirement tells all peers, and this node, once that the member id is about to be removed and must lose its
// vote.
func (d *Service) requestRetirement(id locking.NodeID) {
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.noteRetirement(now, retireRequest{d.c.Node, id})
	for _, l := range d.links {
		l.send(frameRetire, slices.Concat(d.c.Node[:], id[:]))
	}
}

// handleRetire records a request to take the vote from a node that is about to be removed, and forwards it towards the
// leader, to which the requester may have no link.
func (d *Service) handleRetire(from locking.NodeID, content []byte) error {
	if len(content) != 2*len(from) {
		return fmt.Errorf("request to retire a node of %d bytes: %w", len(content), locking.ErrFormat)
	}
	r := retireRequest{locking.NodeID(content), locking.NodeID(content[len(from):])}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.noteRetirement(now, r)
	if l := d.upstream(); l != nil && l.id != from {
		l.send(frameRetire, content)
	}
	return nil
}

// noteRetirement records that a node is about to be removed, and starts a new choice of the voters without it. The
// caller holds the mutex.
func (d *Service) noteRetirement(now time.Duration, r retireRequest) {
	all := &d.retirements
	maps.DeleteFunc(all.until, func(_ locking.NodeID, until time.Duration) bool { return now >= until })
	if max(len(all.until), len(all.requests)) >= maxRetirements {
		return
	}
	all.until[r.node] = now + retiredFor
	if d.server != nil {
		all.requests[r] = true
	}
	trySend(all.due, struct{}{})
}

// confirmRetirements tells the nodes that wait to remove a member that they may go ahead, once that member has no vote,
// or no other node could take its vote.
func (d *Service) confirmRetirements() {
	s, now := d.quorum.Status(), d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	alone := !slices.ContainsFunc(slices.Collect(maps.Keys(d.links)), func(id locking.NodeID) bool { return !d.isBeingRemoved(now, id) })
	for r := range d.retirements.requests {
		votes := slices.Contains(s.Voters, nameOf(r.node))
		switch {
		case !s.Leading: // the requester repeats it to the next leader
		case votes && !(alone && len(s.Voters) == 1):
			continue
		case r.by == d.c.Node:
			d.retirements.confirmed[r.node] = true
			d.wake()
		default:
			d.sendTo(r.by, frameRetired, r.node[:])
		}
		delete(d.retirements.requests, r)
	}
}

// handleRetired records the leader's confirmation that the locks no longer depend on a member that this node wants to
// remove.
func (d *Service) handleRetired(_ locking.NodeID, content []byte) error {
	if len(content) != len(locking.NodeID{}) {
		return fmt.Errorf("ID of a retired node of %d bytes: %w", len(content), locking.ErrFormat)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if _, asked := d.retirements.confirmed[locking.NodeID(content)]; asked {
		d.retirements.confirmed[locking.NodeID(content)] = true
		d.wake()
	}
	return nil
}

// restoreLeaderForRemoval runs on a node that does not lead. If a voter is being removed, a leader has to move its
// vote. So this node checks that the leader is alive. If there is none, it tries to undo a change of the voters that
// depends on a removed node: see quorum.Reinstate.
func (d *Service) restoreLeaderForRemoval(s quorum.Status) {
	now := d.now()
	d.mu.Lock()
	due := slices.ContainsFunc(s.Voters, func(v quorum.NodeID) bool { return d.isBeingRemoved(now, nodeOf(v)) })
	gone := maps.Clone(d.removed)
	d.mu.Unlock()
	switch {
	case !due:
	case s.Leader != "":
		d.quorum.Suspect() // the leader may be asleep
	default:
		undone, err := d.quorum.Reinstate(func(v quorum.NodeID) bool { return gone[nodeOf(v)] })
		if err != nil {
			d.log.Warn("cannot undo the last change of the voters", "cause", err)
		} else if undone {
			d.log.Debug("the last change of the voters is undone, because it depended on a node that is no longer a member")
		}
	}
}

// Forget records that a node, which may be this one, is no longer a member, so that it loses its vote and its locks.
func (d *Service) Forget(id locking.NodeID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.removed[id] {
		d.removed[id] = true
		d.wake()
		trySend(d.retirements.due, struct{}{})
	}
}

// isRemoved reports whether a node is no longer a member. The caller does not hold the mutex.
func (d *Service) isRemoved(id locking.NodeID) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.removed[id]
}

// isBeingRemoved reports whether a node is no longer a member, or is about to be removed. The caller holds the mutex.
func (d *Service) isBeingRemoved(now time.Duration, id locking.NodeID) bool {
	until, retires := d.retirements.until[id]
	return d.removed[id] || retires && now < until
}

// membersIfAnyWasRemoved returns the members, or nil if none was ever removed. The caller does not hold the mutex.
func (d *Service) membersIfAnyWasRemoved() []locking.NodeID {
	d.mu.Lock()
	none := len(d.removed) == 0
	d.mu.Unlock()
	if none || d.c.Members == nil {
		return nil
	}
	return d.c.Members()
}

// needsTakeOver reports whether the remaining members can never form a majority of the voters. Forcing one node to be
// the only voter (TakeOver) while a majority still exists would grant locks twice, so every member that is not
// connected counts as a possible voter. The caller holds the mutex.
func (d *Service) needsTakeOver(s Status, members []locking.NodeID) bool {
	members = slices.DeleteFunc(members, func(id locking.NodeID) bool { return d.removed[id] })
	switch {
	case len(members) == 0, s.Role == quorum.NoTable, s.Restored:
		return false
	case d.removed[d.c.Node]:
		return d.leftWithVote(s)
	case s.Leads != locking.NodeID{} && !d.removed[s.Leads], s.Through != locking.NodeID{}, d.receivesVote():
		return false
	}
	voters, possible := len(s.Voters), 0
	for _, id := range members {
		switch l := d.links[id]; {
		case id == d.c.Node:
			if s.Role == quorum.Voter {
				possible++
			}
		case l == nil || l.announced.Table != s.Table || l.announced.Restored:
			possible++
		case l.announced.Voter:
			possible++
			voters = max(voters, int(min(l.announced.Voters, maxVoters)))
		}
	}
	return 2*possible <= voters
}

// leftWithVote reports whether this node has left the cluster while it was a voter, and the remaining voters are no
// majority. The caller holds the mutex.
func (d *Service) leftWithVote(s Status) bool {
	self := nameOf(d.c.Node)
	staying := slices.DeleteFunc(slices.Clone(s.Voters), func(v quorum.NodeID) bool { return d.removed[nodeOf(v)] })
	outdated := d.retirements.confirmed[d.c.Node] && len(s.Voters) > 1 // its log may lack the entry that removed it
	return slices.Contains(s.Voters, self) && !outdated && 2*len(staying) <= len(s.Voters)
}
