package quorum

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// This file repairs a table that has lost its majority in the middle of a change of the voters. A leader that goes from
// three voters to one passes through two. If the other of the two is lost for good before it has that entry, the table
// has no majority, though the removed voter is healthy.
//
// The former leader then appends the configuration of three to its log again, in its old term, as if it had only been
// slow. That is safe although the removal is not committed: only those two configurations exist, and their majorities
// overlap. The entry decides nothing by itself, because an election among the three follows.
//
// Only the leader of a term may append in it, so this node must be sure that it made the removal, and not the other
// voter. That holds if it voted for itself in that term, and has never seen the entry in the other's log.

// Reinstate undoes this node's uncommitted removal of one of three voters, if the remaining other voter is gone and the
// removed one is not. It reports whether it has done so.
func (q *Quorum) Reinstate(gone func(NodeID) bool) (bool, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	i := q.current.Load()
	if i == nil || i.leader() != "" {
		return false, nil
	}
	entry, err := q.reinstatement(i, gone)
	if entry == nil {
		return false, err
	}
	defer q.wake() // step restarts the log
	if err := errors.Join(q.halt(i), i.store.problem()); err != nil {
		return false, err
	}
	if i.term() != entry.Term || i.raft.LastIndex()+1 != entry.Index {
		return false, nil // another leader has appeared
	}
	s, err := openStore(i.store.dir, q.hclog, q.fault, func() {})
	if err != nil {
		return false, err
	}
	err = errors.Join(s.StoreLog(entry), s.close())
	return err == nil, err
}

// reinstatement returns the log entry that restores the three voters from before this node's uncommitted removal of
// one. It returns nil if the conditions of Reinstate are not met.
func (q *Quorum) reinstatement(i *instance, gone func(NodeID) bool) (*raft.Log, error) {
	voters, at := i.voters(), i.position()
	others := without(voters, q.config.Node)
	if len(voters) != 2 || len(others) != 1 || !gone(others[0]) || at.logTerm != at.term || !i.votedForItself(at.term) {
		return nil, nil
	}
	removal, before, err := q.lastChange(i, at.index)
	if err != nil || removal.Term != at.term {
		return nil, err
	}
	removed := without(without(votersOf(before), q.config.Node), others[0])
	_, seen := i.transport.peer(others[0]).seen()
	seenThere := seen.logTerm >= removal.Term && seen.index >= removal.Index
	if seenThere || len(votersOf(before)) != 3 || len(removed) != 1 || slices.ContainsFunc(removed, gone) {
		return nil, nil
	}
	return &raft.Log{
		Index: at.index + 1, Term: at.term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(before), AppendedAt: time.Now(),
	}, nil
}

// votedForItself reports whether this node's last vote was for itself, in the given term. The keys are the library's.
func (i *instance) votedForItself(term uint64) bool {
	last, termErr := i.store.GetUint64([]byte("LastVoteTerm"))
	candidate, err := i.store.Get([]byte("LastVoteCand"))
	return cmp.Or(termErr, err) == nil && last == term && string(candidate) == i.log.String()
}

// lastChange returns the last configuration entry up to an index, and the configuration before it. Both are zero if a
// snapshot includes that entry.
func (q *Quorum) lastChange(i *instance, index uint64) (change raft.Log, before raft.Configuration, err error) {
	var base raft.SnapshotMeta
	snaps, err := q.snapshots(i.store.dir)
	if err != nil {
		return change, before, err
	}
	list, err := snaps.List()
	if err != nil {
		return change, before, err
	}
	if len(list) > 0 {
		base = *list[0]
	}
	for ; index > base.Index; index-- {
		var l raft.Log
		if err := i.store.wal.GetLog(index, &l); err != nil { // the store's own method would block on a failure
			return raft.Log{}, before, fmt.Errorf("read entry %d of the lock log: %w", index, err)
		}
		switch {
		case l.Type != raft.LogConfiguration:
		case change.Index == 0:
			change = l
		default:
			return change, raft.DecodeConfiguration(l.Data), nil
		}
	}
	if change.Index == 0 {
		return change, before, nil
	}
	return change, base.Configuration, nil
}
