package lockservice

import (
	"bytes"
	"context"
	"fmt"

	"resonate/locking"
	"resonate/locking/quorum"
)

// A node that has no connection to the leader, as in a star topology, sends its messages through a member that has one.
// That member, the carrier, relays them in both directions, over one hop only. The leader trusts the carrier to name
// the sender; any member can forcibly release a lock anyway. Raft streams are not relayed: a voter without a connection
// to the leader takes locks in this way too, but its log falls behind.

const (
	maxRelayed     = 1024 // nodes whose carrier is remembered
	maxRelayedAsks = 16   // concurrent queries relayed to the leader
)

// carrier returns the line to a member that can relay to the leader. It returns nil if this node needs no carrier or
// knows none. The caller holds the mutex.
func (d *Service) carrier() (found *line) {
	if d.keeper != nil || d.leader() != nil {
		return nil
	}
	for _, l := range d.lines {
		if l.announced.HasLeader && l.announced.Table == d.status.Table && l.announced.Table != (quorum.TableID{}) &&
			(found == nil || bytes.Compare(l.id[:], found.id[:]) < 0) {
			found = l
		}
	}
	return found
}

// towardsLeader returns the line to the leader, or else to a carrier. The caller holds the mutex.
func (d *Service) towardsLeader() *line {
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

// carry relays a member's message to the leader.
func (d *Service) carry(id locking.NodeID, content []byte) error {
	m, err := locking.DecodeMessage(content)
	if err != nil {
		return err
	}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.keeper != nil {
		d.toKeeper(now, id, m)
		d.wake()
	} else if l := d.leader(); l != nil {
		l.send(frameRelayed, append(id[:], content...))
	}
	return nil
}

// handleRelayed handles a message that a carrier has relayed to this node.
func (d *Service) handleRelayed(by locking.NodeID, content []byte) error {
	id, content, err := addressed(content)
	if err != nil {
		return err
	}
	m, err := locking.DecodeMessage(content)
	if err != nil {
		return err
	}
	now := d.now()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.keeper == nil || d.gone[id] {
		return nil
	}
	if d.carries[id] == nil && len(d.carries) >= maxRelayed {
		clear(d.carries) // active nodes are added again by their next message
	}
	d.carries[id] = d.lines[by]
	delete(d.silent, id)
	d.toKeeper(now, id, m)
	d.wake()
	return nil
}

// sendBack sends a message through the carrier that last relayed for its recipient. The caller holds the mutex.
func (d *Service) sendBack(l locking.Envelope) {
	if by := d.carries[l.To]; by != nil && d.lines[by.id] == by {
		by.send(frameReturn, append(l.To[:], locking.EncodeMessage(l.Message)...))
	}
}

// returned relays a message from the leader to its recipient.
func (d *Service) returned(from locking.NodeID, content []byte) error {
	id, content, err := addressed(content)
	if err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if l := d.leader(); l == nil || l.id != from {
		return nil
	}
	if to := d.lines[id]; to != nil {
		to.send(frameMessage, content)
	}
	return nil
}

// addressed splits a relayed frame into the ID of its sender or recipient, and the message.
func addressed(content []byte) (id locking.NodeID, message []byte, err error) {
	if len(content) < len(id) {
		return id, nil, fmt.Errorf("carried message of %d bytes: %w", len(content), locking.ErrFormat)
	}
	return locking.NodeID(content), content[len(id):], nil
}

// carriesQuestion relays a member's query to the leader. It returns false if this node leads, has no line to the
// leader, or is closed.
func (d *Service) carriesQuestion(id locking.NodeID, number uint64, question []byte) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.leader()
	if d.keeper != nil || l == nil || d.closed {
		return false
	}
	d.relayAnswer(id, number, func(ctx context.Context) (answer, error) { return d.claimsOf(ctx, l, question) })
	return true
}

// relayAnswer runs ask in the background, and sends its answer to a member. The caller holds the mutex.
func (d *Service) relayAnswer(id locking.NodeID, number uint64, ask func(context.Context) (answer, error)) {
	if !trySend(d.asking, struct{}{}) {
		return // the member will retry
	}
	d.wg.Go(func() {
		defer func() { <-d.asking }()
		ctx, cancel := context.WithTimeout(d.ctx, patience)
		defer cancel()
		if a, err := ask(ctx); err == nil {
			d.answerTo(id, number, a)
		}
	})
}
