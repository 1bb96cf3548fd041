package quorum

import (
	"errors"
	"fmt"
)

// A node whose state comes from a backup has forgotten what it did since. It may have granted locks, handed over its
// vote, or been given the vote. Such a node is "restored": it has no log and accepts no offer, until it has seen
// another node lead (Rejoin), or knows that no node votes and all forgotten leases have expired (Recover). The same
// applies to a sole voter that has lost its log. lockservice/recovery.go takes these steps.
//
// The node detects a restore at startup, because copied files have another identity (copydetect.go, logidentity.go). A
// snapshot of a file system or a machine keeps the identity. That case is detected at the first meeting with a node
// that knows of a later hand-over or log entry: see Reconcile.

// Withdraw deletes this node's log, because the announced state theirs shows that it is outdated. The node then counts
// as restored from a backup, and grants no locks until it has rejoined or recovered the table.
func (q *Quorum) Withdraw(theirs TableState) error {
	return q.change(func(r *record) error {
		if r.table != theirs.Table {
			return fmt.Errorf("withdraw from table %s: this node has table %s", theirs.Table, r.table)
		}
		q.clearLog()
		r.restored, r.generation = true, max(r.generation, theirs.Generation)
		r.handOvers = handOvers{turn: max(r.turn, theirs.Turn)}
		return nil
	}, nil)
}

// Rejoin ends the recovery of a node that was restored from a backup. The caller has heard from a node that leads the
// table, so there is nothing to recover.
func (q *Quorum) Rejoin() error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.record.restored {
		return nil
	}
	defer q.wake()
	return update(q, &q.record.restored, false)
}

// Awaits reports whether the node in state mine, which was restored from a backup, has to wait for the node in state
// theirs, instead of recovering its table. That is so if the other node votes, knows a leader, is handing over the
// vote, has a table that this node should follow, or is restored too and has the smaller ID.
func Awaits(mine, theirs TableState) bool {
	if theirs.Table != mine.Table {
		return Reconcile(mine, theirs).Do == Follow
	}
	return theirs.Voter || theirs.HasLeader || theirs.Offer != LogID{} || theirs.Restored && theirs.Node < mine.Node
}

// Recover makes a node that was restored from a backup the only voter of a new table, with a higher generation, that
// starts from c. The caller has made sure that no member votes, and that c contains every lock still in use.
func (q *Quorum) Recover(c Copy) error {
	return q.change(func(r *record) error {
		if !r.restored || r.table != c.Table {
			return errors.New("recover lock table: it changed during the recovery")
		}
		if err := q.seed(newID(), c); err != nil {
			return fmt.Errorf("recover lock table: %w", err)
		}
		r.enter(newID(), max(r.highest(), c.Generation)+1)
		r.restored = false
		return nil
	}, nil)
}
