package lockservice

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"resonate/locking"
	"resonate/locking/quorum"
)

// This file lets a node take locks without a connection to the leader, as in a star or a chain. The node sends its
// messages to the member that is nearest to the leader. That relay forwards them in the same way, and remembers the
// link on which they came, for the answers. The leader trusts the relays to name the sender, because any member can
// forcibly release a lock anyway. Raft streams are not relayed: a voter without a connection to the leader takes locks
// in this way too, but its log falls behind.
//
// Each node announces how many hops it is from the leader. When the leader is gone, two nodes could take each other for
// relays, and count their hops up forever. So a node whose route would get longer first announces that it has none, and
// accepts a longer route only after the next review (tables.go).

const (
	maxRelayed     = 1024 // nodes for which a relay remembers the link that leads back to them
	maxRelayedAsks = 16   // concurrent queries relayed to the leader
	maxHops        = 255
)

// A leaderRoute is this node's distance from the leader. The lock service's mutex guards it.
type leaderRoute struct {
	hops  uint8 // as announced; 0 if this node leads or has no route
	limit uint8 // hops may not exceed this until the next periodic review; 0 for no limit
}

// update sets the hops from the link to the leader or to a relay, either of which may be nil. It reports whether the
// hops have changed.
func (w *leaderRoute) update(leader, carrier *link) (changed bool) {
	var hops uint8
	switch {
	case leader != nil:
		hops = 1
	case carrier != nil && carrier.announced.Hops > 0 && carrier.announced.Hops < cmp.Or(w.limit, maxHops):
		hops = carrier.announced.Hops + 1
	}
	changed, w.hops, w.limit = hops != w.hops, hops, cmp.Or(hops, w.limit)
	return changed
}

// updateRoute recomputes this node's distance from the leader, and reports whether it has changed and must be
// announced. The caller holds the mutex.
func (d *Service) updateRoute() bool {
	changed := d.leaderRoute.update(d.leader(), d.relayPeer())
	if changed {
		d.reannounce = reannouncements
	}
	return changed
}

// relayPeer returns the link to the member that is fewest hops from the leader. It returns nil if this node needs no
// relay, or knows none. The caller holds the mutex.
func (d *Service) relayPeer() (found *link) {
	if d.server != nil || d.leader() != nil || d.status.Table == (quorum.TableID{}) {
		return nil
	}
	for _, l := range d.links {
		if l.announced.Hops == 0 || l.announced.Table != d.status.Table {
			continue
		}
		if found == nil || cmp.Or(cmp.Compare(l.announced.Hops, found.announced.Hops), bytes.Compare(l.id[:], found.id[:])) < 0 {
			found = l
		}
	}
	return found
}

// upstream returns the link on which this node forwards other nodes' messages to the leader, or nil. While it announces
// no route, it does not forward to another relay, because that could form a loop. The caller holds the mutex.
func (d *Service) upstream() *link {
	if d.leaderRoute.hops == 0 {
		return d.leader()
	}
	return d.towardsLeader()
}

// downstream returns the link on which the messages of a node last came, or nil. The caller holds the mutex.
func (d *Service) downstream(id locking.NodeID) *link {
	if by := d.returnRoutes[id]; by != nil && d.links[by.id] == by {
		return by
	}
	return nil
}

// towardsLeader returns the link to the leader, or else to a relay, or nil. The caller holds the mutex.
func (d *Service) towardsLeader() *link {
	if l := d.leader(); l != nil {
		return l
	}
	return d.relayPeer()
}

// isTowardsLeader reports whether a member is the leader or this node's relay, and so may deliver the leader's
// messages. The caller holds the mutex.
func (d *Service) isTowardsLeader(id locking.NodeID) bool {
	l := d.towardsLeader()
	return l != nil && l.id == id
}

// handleCarry handles a message for the leader that comes directly from its sender.
func (d *Service) handleCarry(id locking.NodeID, content []byte) error {
	return d.handleRelayed(id, append(id[:], content...))
}

// handleRelayed handles a node's message for the leader, which has come from the member by. It passes the message to
// this node's server, or forwards it.
func (d *Service) handleRelayed(by locking.NodeID, content []byte) error {
	id, message, err := splitNodeID(content)
	if err != nil {
		return err
	}
	m, err := locking.DecodeMessage(message)
	if err != nil {
		return err
	}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.removed[id] {
		return nil
	}
	if d.returnRoutes[id] == nil && len(d.returnRoutes) >= maxRelayed {
		clear(d.returnRoutes) // active nodes are added again by their next message
	}
	d.returnRoutes[id] = d.links[by]
	if d.server != nil {
		delete(d.disconnected, id)
		d.toServer(now, id, m)
		d.wake()
	} else if l := d.upstream(); l != nil && l.id != by {
		l.send(frameRelayed, content)
	}
	return nil
}

// sendBack sends a message of the server through the relay that last forwarded a message of its recipient. The caller
// holds the mutex.
func (d *Service) sendBack(l locking.Envelope) {
	if by := d.downstream(l.To); by != nil {
		by.send(frameReturn, append(l.To[:], locking.EncodeMessage(l.Message)...))
	}
}

// handleReturn relays a message from the leader towards its recipient.
func (d *Service) handleReturn(from locking.NodeID, content []byte) error {
	id, message, err := splitNodeID(content)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	switch up, next := d.upstream(), cmp.Or(d.downstream(id), d.links[id]); {
	case up == nil || up.id != from || next == nil || next == up:
	case next.id == id:
		next.send(frameMessage, message)
	default:
		next.send(frameReturn, content)
	}
	return nil
}

// route forwards a frame from one node towards another. in is the member that it has come from. There is no routing
// table, so the frame follows the routes of the messages to the leader: towards the leader, until it reaches a node
// that is connected to the recipient or has relayed for it, and from there towards the recipient.
func (d *Service) route(in locking.NodeID, hopsLeft byte, from, to locking.NodeID, frame []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	next := d.downstream(to)
	if next == nil || next.id == in {
		next = cmp.Or(d.links[to], d.upstream())
	}
	switch {
	case next == nil || next.id == in || hopsLeft == 0:
	case next.id == to:
		next.send(framePassed, append(from[:], frame...))
	default:
		next.send(frameRouted, slices.Concat(from[:], to[:], []byte{hopsLeft - 1}, frame))
	}
}

// handleRouted forwards a frame that another relay has routed here.
func (d *Service) handleRouted(by locking.NodeID, content []byte) error {
	const size = len(by)
	if len(content) <= 2*size {
		return fmt.Errorf("routed frame of %d bytes: %w", len(content), locking.ErrFormat)
	}
	d.route(by, content[2*size], locking.NodeID(content), locking.NodeID(content[size:]), content[2*size+1:])
	return nil
}

// splitNodeID splits a relayed frame into the ID of its sender or recipient, and the message.
func splitNodeID(content []byte) (id locking.NodeID, message []byte, err error) {
	if len(content) < len(id) {
		return id, nil, fmt.Errorf("carried message of %d bytes: %w", len(content), locking.ErrFormat)
	}
	return locking.NodeID(content), content[len(id):], nil
}

// relayQuery forwards a member's query to the leader, and the answer back. It returns false if this node leads, has no
// route to the leader, or is closed.
func (d *Service) relayQuery(id locking.NodeID, number uint64, question []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.upstream()
	if d.server != nil || l == nil || d.closed {
		return false
	}
	if !trySend(d.relayedQueries, struct{}{}) {
		return true // the member will retry
	}
	d.wg.Go(func() {
		defer func() { <-d.relayedQueries }()
		ctx, cancel := context.WithTimeout(d.ctx, leaderTimeout)
		defer cancel()
		if a, err := d.claimsOf(ctx, l, question); err == nil {
			d.answerTo(id, number, a)
		}
	})
	return true
}
