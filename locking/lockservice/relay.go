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

// A node that has no connection to the leader, as in a star or a chain, sends its messages through the member that is
// nearest to the leader: its carrier. That relays them in the same way, and remembers where they came from, for the
// answers. The leader trusts the carriers to name the sender; any member can forcibly release a lock anyway. Raft
// streams are not relayed: a voter without a connection to the leader takes locks in this way too, but its log falls
// behind.
//
// Each node announces how many hops it is from the leader. When the leader is gone, two nodes would take each other for
// carriers, and count up together. So a node first announces that it has no way, and a longer one only after a review.

const (
	maxRelayed     = 1024 // nodes whose carrier is remembered
	maxRelayedAsks = 16   // concurrent queries relayed to the leader
	maxHops        = 255
)

// A leaderRoute is this node's distance from the leader. The lock service's mutex guards it.
type leaderRoute struct {
	hops  uint8 // as announced; 0: it leads, or relays nothing
	limit uint8 // the least hops since the last review; 0: it has had no way
}

// measure sets the hops, and reports whether they have changed.
func (w *leaderRoute) measure(leader, carrier *link) (changed bool) {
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

// measureWay updates this node's way, and reports whether that is to be announced. The caller holds the mutex.
func (d *Service) measureWay() bool {
	changed := d.way.measure(d.leader(), d.carrier())
	if changed {
		d.reannounce = reannouncements
	}
	return changed
}

// carrier returns the line to a member that can relay to the leader. It returns nil if this node needs no carrier or
// knows none. The caller holds the mutex.
func (d *Service) carrier() (found *link) {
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

// upstream returns the line on which this node relays to the leader, or nil. The caller holds the mutex.
func (d *Service) upstream() *link {
	if d.way.hops == 0 {
		return d.leader()
	}
	return d.towardsLeader()
}

// downstream returns the line on which the messages of a node last came, or nil. The caller holds the mutex.
func (d *Service) downstream(id locking.NodeID) *link {
	if by := d.carries[id]; by != nil && d.links[by.id] == by {
		return by
	}
	return nil
}

// towardsLeader returns the line to the leader, or else to a carrier. The caller holds the mutex.
func (d *Service) towardsLeader() *link {
	if l := d.leader(); l != nil {
		return l
	}
	return d.carrier()
}

// speaksFor reports whether a member is the leader or this node's carrier. The caller holds the mutex.
func (d *Service) speaksFor(id locking.NodeID) bool {
	l := d.towardsLeader()
	return l != nil && l.id == id
}

// carry handles a member's own message for the leader.
func (d *Service) carry(id locking.NodeID, content []byte) error {
	return d.handleRelayed(id, append(id[:], content...))
}

// handleRelayed handles a node's message for the leader, which the member by has sent on.
func (d *Service) handleRelayed(by locking.NodeID, content []byte) error {
	id, message, err := addressed(content)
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
	if d.gone[id] {
		return nil
	}
	if d.carries[id] == nil && len(d.carries) >= maxRelayed {
		clear(d.carries) // active nodes are added again by their next message
	}
	d.carries[id] = d.links[by]
	if d.server != nil {
		delete(d.silent, id)
		d.toServer(now, id, m)
		d.wake()
	} else if l := d.upstream(); l != nil && l.id != by {
		l.send(frameRelayed, content)
	}
	return nil
}

// sendBack sends a message through the carrier that last relayed for its recipient. The caller holds the mutex.
func (d *Service) sendBack(l locking.Envelope) {
	if by := d.downstream(l.To); by != nil {
		by.send(frameReturn, append(l.To[:], locking.EncodeMessage(l.Message)...))
	}
}

// returned relays a message from the leader towards its recipient.
func (d *Service) returned(from locking.NodeID, content []byte) error {
	id, message, err := addressed(content)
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

// route sends a frame of one node towards another, which has come on the line in. It follows the ways of the nodes'
// messages to the leader: back along that of the recipient, and until then along this node's.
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

// handleRouted handles a frameRouted.
func (d *Service) handleRouted(by locking.NodeID, content []byte) error {
	const size = len(by)
	if len(content) <= 2*size {
		return fmt.Errorf("routed frame of %d bytes: %w", len(content), locking.ErrFormat)
	}
	d.route(by, content[2*size], locking.NodeID(content), locking.NodeID(content[size:]), content[2*size+1:])
	return nil
}

// addressed splits a relayed frame into the ID of its sender or recipient, and the message.
func addressed(content []byte) (id locking.NodeID, message []byte, err error) {
	if len(content) < len(id) {
		return id, nil, fmt.Errorf("carried message of %d bytes: %w", len(content), locking.ErrFormat)
	}
	return locking.NodeID(content), content[len(id):], nil
}

// carriesQuestion relays a member's query to the leader. It returns false if this node leads, has no way to the
// leader, or is closed.
func (d *Service) carriesQuestion(id locking.NodeID, number uint64, question []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.upstream()
	if d.server != nil || l == nil || d.closed {
		return false
	}
	if !trySend(d.asking, struct{}{}) {
		return true // the member will retry
	}
	d.wg.Go(func() {
		defer func() { <-d.asking }()
		ctx, cancel := context.WithTimeout(d.ctx, maxWait)
		defer cancel()
		if a, err := d.claimsOf(ctx, l, question); err == nil {
			d.answerTo(id, number, a)
		}
	})
	return true
}
