package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/hashicorp/raft"

	"resonate/pkg/timers"
)

// This file takes a table from one voter to three in one step. Raft adds one voter at a time, and so would pass through
// two voters, where the failure of either stops the table.
//
// So the sole voter fills the others' logs, stops Raft, and calls raft.RecoverCluster to write the new configuration.
// That function is unsafe in general for two reasons, neither of which applies here:
//
//   - It commits all entries. Those on a sole voter's disk are already committed.
//   - A majority of the new voters need not overlap with one of the old. But the old majority is this node alone, and
//     its disk has the new configuration before any other node learns of it.
//
// reconfigure.go has all other changes of the voters.

// votesAlone reports whether this node is the only voter.
func (i *instance) votesAlone() bool { return slices.Equal(i.voters(), []NodeID{i.transport.node}) }

// expand gives a vote to all wanted nodes at once, if this node is the only voter and two or more are to join it. That
// restarts Raft, so it returns the instance to continue with.
func (q *Quorum) expand(ctx context.Context, i *instance, want []NodeID, reached reached) (*instance, error) {
	joining := without(want, q.config.Node)
	if len(joining) < 2 || !i.votesAlone() {
		return i, nil
	}
	for _, id := range joining {
		if err := i.addNonvoter(ctx, id, reached[id]); err != nil {
			return nil, fmt.Errorf("send the log to node %s: %w", id, err)
		}
	}
	if err := q.restartWith(i, joining); err != nil {
		return nil, err
	}
	for {
		var other *notLeader
		if next, err := q.leader(); err == nil || errors.As(err, &other) && other.Leader != "" {
			return next, err
		}
		if err := timers.Sleep(ctx, catchUpInterval); err != nil {
			return nil, fmt.Errorf("wait for the election: %w", err)
		}
	}
}

// restartWith replaces the instance of a sole voter by one in which some of the listed nodes vote, too.
func (q *Quorum) restartWith(i *instance, joining []NodeID) error {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.current.Load() != i {
		return errStopped
	}
	defer q.wake() // after a failure, step restarts the log from disk
	if err := errors.Join(q.halt(i), i.store.problem()); err != nil {
		return err
	}
	if !i.votesAlone() {
		return errors.New("the voters changed during the operation")
	}
	c := raft.Configuration{Servers: slices.Clone(i.configuration().Servers)}
	for n, s := range c.Servers {
		if slices.Contains(joining, NodeID(s.ID)) {
			c.Servers[n].Suffrage = raft.Voter
		}
	}
	if err := q.forceConfiguration(resumedFSM{i.fsm}, c); err != nil {
		return err
	}
	q.tryStart(i.fsm)
	q.updateRecord()
	return q.problem
}

// A resumedFSM drives a machine that has already applied part of the log, and applies only the rest. The machine thus
// keeps state that is not in a snapshot, such as events that its subscribers have not received yet.
type resumedFSM struct{ *fsmAdapter }

func (resumedFSM) Restore(io.ReadCloser) error { return nil }

func (r resumedFSM) Apply(l *raft.Log) any {
	if l.Index <= r.applied.Load() {
		return nil
	}
	return r.fsmAdapter.Apply(l)
}

// announceVoters appends Raft's configuration, the list of voters, to the log if this leader has it only from a
// snapshot, because up-to-date followers are not sent snapshots. Adding an existing voter has exactly that effect.
func (i *instance) announceVoters() error {
	if c := i.fsm.committed.Load(); c != nil && slices.Equal(votersOf(*c), i.voters()) {
		return nil
	}
	return i.raft.AddVoter(raft.ServerID(i.transport.node), i.transport.LocalAddr(), 0, 0).Error()
}

// forceSoleVoter makes this node the only voter of its log, whatever the configuration was. Raft must not be running.
func (q *Quorum) forceSoleVoter() error {
	d := &fsmAdapter{machine: q.config.Machine, snapshotDue: func() {}, configured: func() {}}
	if err := d.reset(); err != nil {
		return err
	}
	return q.forceConfiguration(d, q.soleVoter(q.record.log))
}

// forceConfiguration replaces the log by a snapshot of all its entries, with another configuration. Raft must not be
// running.
func (q *Quorum) forceConfiguration(fsm raft.FSM, c raft.Configuration) error {
	dir := logDir(q.config.Dir, q.record.log)
	s, err := openStore(dir, q.hclog, q.fault, func() {})
	if err != nil {
		return err
	}
	defer s.close()
	s.release() // Raft's loop does not run, so the store need not block after a failure
	snaps, err := q.snapshots(dir)
	if err != nil {
		return err
	}
	t := &transport{log: q.record.log} // Raft needs a transport only to encode addresses
	if err := raft.RecoverCluster(q.raftConfig(), fsm, strictStore{s}, s, snaps, t, c); err != nil {
		return fmt.Errorf("write the voters into the lock log: %w", cmp.Or(s.problem(), err))
	}
	return s.problem()
}

// A strictStore returns an error if an entry cannot be read, where a plain store returns a no-op entry. A snapshot
// would otherwise lack that entry.
type strictStore struct{ *store }

func (s strictStore) GetLog(index uint64, l *raft.Log) error {
	return cmp.Or(s.store.GetLog(index, l), s.problem())
}
