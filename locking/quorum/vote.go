package quorum

import (
	"errors"
	"fmt"
)

// The only voter of a table hands its vote to another node, the recipient, in four steps:
//
//  1. Seal stops the log. The state is final from then on, and is offered to the recipient as a Copy.
//  2. The recipient stores the copy (Keep), and confirms that. Without the confirmation, Unseal restarts the log.
//  3. Give records durably that the vote is the recipient's, with the next turn, and deletes the log.
//  4. The recipient sees that in the giver's TableState. Take starts a log from the copy.
//
// At most one node votes at any time: the recipient starts only after the record of step 3, and the giver never reverts
// that record. A crash or a partition before step 3 leaves the vote with the giver. After step 3 it belongs to the
// recipient, which takes it at their next meeting at the latest. An offer is taken only once, because the recipient
// records its turn with the new log. Table, generation, sessions and locks are unchanged, so holders see only a change
// of leader.
//
// Raft's own change of voters is not used, because it passes through two voters. If one of them failed then, neither
// could grant locks alone.

var (
	errNotSole  = errors.New("this node is not the only voter")
	errNoOffer  = errors.New("the offer of the vote is no longer valid")
	errTooLarge = errors.New("the lock table is too large to be sent")
)

// Seal begins to hand the only vote to another node: it stops the log, and returns the table as a Copy to offer to that
// node. The caller must call Unseal afterwards.
func (q *Quorum) Seal() (Copy, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := q.current.Load()
	if i == nil || !i.leads() || !i.votesAlone() {
		return Copy{}, errNotSole
	}
	defer q.wake()
	if err := errors.Join(q.halt(i), i.store.problem()); err != nil {
		return Copy{}, err
	}
	// The machine has applied every command that was answered. The index has never been used for an entry.
	c := Copy{q.record.table, i.fsm.generation.Load(), i.raft.LastIndex() + 1, newID(), q.config.Machine.Snapshot()}
	switch {
	case !i.votesAlone(): // a change of the voters was under way
		return Copy{}, errNotSole
	case len(c.State) > MaxCopy-1<<10:
		return Copy{}, errTooLarge
	}
	q.sealed = q.record.log
	return c, nil
}

// Unseal ends the pause that Seal began. The log restarts, unless Give has meanwhile made another node the only voter.
func (q *Quorum) Unseal() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sealed = LogID{}
	q.wake()
}

// Give permanently makes recipient the only voter in place of this node, and deletes this node's log. offer is the copy
// of the table that Seal returned.
func (q *Quorum) Give(recipient NodeID, offer Copy) error {
	return q.change(func(r *record) error {
		if r.log == (LogID{}) || r.log != q.sealed || r.table != offer.Table {
			return errNoOffer
		}
		if err := q.copies.put(offer); err != nil { // to offer it again if the recipient has lost it
			return err
		}
		q.clearLog()
		r.turn, r.recipient, r.offer, r.shared = r.turn+1, recipient, offer.Offer, true
		return nil
	}, nil)
}

// Take makes this node the only voter, if the former one announces in giver that it has handed its vote to this node.
// It does nothing until Keep has stored the copy of the table that was offered with the vote.
func (q *Quorum) Take(giver TableState) error {
	c := q.copies.get(giver.Table)
	if c.Offer == (LogID{}) || c.Offer != giver.Offer || giver.Recipient != q.config.Node {
		return nil
	}
	return q.change(func(r *record) error {
		if r.table != giver.Table || r.turn >= giver.Turn || r.restored {
			return errNoOffer
		}
		if err := q.seed(c.Offer, c); err != nil {
			return fmt.Errorf("take the vote of node %s: %w", giver.Node, err)
		}
		r.handOvers = handOvers{turn: giver.Turn}
		r.generation = max(r.generation, giver.Generation)
		return nil
	}, nil)
}

// handOvers is what a node knows of how the only vote of its table has passed from one node to another.
type handOvers struct {
	turn      uint64 // number of hand-overs
	recipient NodeID // the node that got the vote, if this node made the last hand-over
	offer     LogID  // the table's copy that the recipient is to start from, until it has handled it
}

// after returns h updated with what another node of the same table has announced. The number of hand-overs is learned
// only from voters. From others, a recipient could learn the new number before it has taken the vote, and would then
// never take it.
func (h handOvers) after(theirs TableState) handOvers {
	switch {
	case theirs.Voter && theirs.Turn > h.turn:
		return handOvers{turn: theirs.Turn}
	case theirs.Node == h.recipient && (theirs.Turn >= h.turn || theirs.Restored), theirs.Voter && theirs.Turn == h.turn:
		h.offer = LogID{}
	}
	return h
}
