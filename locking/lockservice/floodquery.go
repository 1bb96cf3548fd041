package lockservice

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"resonate/locking"
)

// A node without a carrier, as behind members of release 7, gets no locks, but its users can still list them. It sends
// its query to all its peers, and each passes it on until one can ask the leader. The query names those that have it
// already, so it never travels in a cycle, and is not passed on at all where all nodes are connected.

// maxSought bounds the nodes that a frameSeek names.
const maxSought = 64

// List is Claims by way of any number of members. So an answer does not prove that this node can get locks.
func (d *Service) List(ctx context.Context, s locking.Scope) ([]locking.Claim, error) {
	a, err := d.askWithRetries(ctx, func(ctx context.Context) (answer, error) {
		return d.seek(ctx, questionOf(s), []locking.NodeID{d.c.Node})
	})
	return a.claims, err
}

// seek asks the leader, or else the peers that are not among those who have the query.
func (d *Service) seek(ctx context.Context, question []byte, have []locking.NodeID) (answer, error) {
	var peers []*link
	d.mu.Lock()
	distant := d.server == nil && d.towardsLeader() == nil
	for id, l := range d.links {
		if distant && d.sharesTable(id) && !slices.Contains(have, id) && len(have) < maxSought {
			peers, have = append(peers, l), append(have, id)
		}
	}
	d.mu.Unlock()
	if len(peers) == 0 {
		return d.askOnce(ctx, question)
	}
	content := []byte{byte(len(have))}
	for _, id := range have {
		content = append(content, id[:]...)
	}
	return d.awaitAnswer(ctx, nil, func(number uint64) {
		for _, l := range peers {
			l.send(frameSeek, slices.Concat(binary.BigEndian.AppendUint64(nil, number), content, question))
		}
	})
}

// sharesTable reports whether a member is connected, and has this node's table. The caller holds the mutex.
func (d *Service) sharesTable(id locking.NodeID) bool {
	l := d.links[id]
	return l != nil && l.announced.Table == d.status.Table
}

// handleSeek handles a frameSeek.
func (d *Service) handleSeek(from locking.NodeID, content []byte) error {
	number, rest, err := numbered(content)
	if err != nil {
		return err
	}
	have, question := cutNodes(rest)
	if !isQuestion(question) {
		return fmt.Errorf("question of %d bytes: %w", len(rest), locking.ErrFormat)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.closed {
		d.relayAnswer(from, number, func(ctx context.Context) (answer, error) { return d.seek(ctx, question, have) })
	}
	return nil
}

// cutNodes splits a counted list of nodes from what follows it. It returns nothing if the list is malformed.
func cutNodes(b []byte) (ids []locking.NodeID, rest []byte) {
	const size = len(locking.NodeID{})
	if len(b) == 0 || b[0] > maxSought || len(b) < 1+int(b[0])*size {
		return nil, nil
	}
	end := 1 + int(b[0])*size
	for id := range slices.Chunk(b[1:end], size) {
		ids = append(ids, locking.NodeID(id))
	}
	return ids, b[end:]
}
