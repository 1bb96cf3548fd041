package quorum

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"
)

// This file has the operations of a leader: committing a command, confirming the leadership, and transferring it. It
// also converts the Raft library's errors into ones that say whether a command may have been committed.

// begin registers an operation that waits for Raft, so that stop waits for it. It returns false if the instance is
// stopping.
func (i *instance) begin() bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.ctx.Err() != nil {
		return false
	}
	i.pending.Add(1)
	return true
}

// Propose commits a command, and returns its log index and the machine's reply. This node must be the leader. After
// *notLeader, errNoMajority, errNoTable or *diskError, the command was not committed. After errUnknown, which includes
// the end of ctx, it may have been committed or may still be.
func (q *Quorum) Propose(ctx context.Context, command []byte) (index uint64, reply []byte, err error) {
	if len(command) > maxCommand {
		return 0, nil, fmt.Errorf("propose command of %d bytes: the limit is %d: split it", len(command), maxCommand)
	}
	i, err := q.leader()
	if err != nil {
		return 0, nil, err
	}
	return i.propose(ctx, commandEntry(command))
}

// Raise raises the table's generation, so that the tokens of other tables rank below it. Only the leader can do that.
func (q *Quorum) Raise(ctx context.Context, generation uint64) error {
	if generation >= maxGeneration {
		return fmt.Errorf("raise generation to %d: %w", generation, errFormat)
	}
	i, err := q.leader()
	if err == nil && i.fsm.generation.Load() < generation {
		_, _, err = i.propose(ctx, raiseEntry(generation))
		q.wake()
	}
	return err
}

// leader returns the instance if it is the leader and has applied all earlier commits.
func (q *Quorum) leader() (*instance, error) {
	i := q.current.Load()
	if i == nil {
		q.mu.Lock()
		defer q.mu.Unlock()
		if q.problem != nil {
			return nil, q.problem
		}
		return nil, errNoTable
	}
	if err := i.store.problem(); err != nil {
		return nil, err
	}
	if !i.leads() {
		return nil, i.notLeaderError()
	}
	return i, nil
}

// notLeaderError returns the error that says who leads instead of this node.
func (i *instance) notLeaderError() error {
	switch id := i.leader(); {
	case id == i.transport.node:
		return &notLeader{} // not ready yet, or no longer the leader
	case id == "" && i.raft.State() == raft.Candidate:
		return errNoMajority
	default:
		return &notLeader{id}
	}
}

func (i *instance) propose(ctx context.Context, entry []byte) (index uint64, reply []byte, err error) {
	var f raft.ApplyFuture
	err = i.await(ctx, func() raft.Future {
		f = i.raft.Apply(entry, 0)
		return f
	})
	if err == nil {
		reply, _ = f.Response().([]byte)
		return f.Index(), reply, nil
	}
	if errors.Is(err, context.Cause(ctx)) { // Raft still has the entry
		err = fmt.Errorf("%w: %w", errUnknown, err)
	}
	return 0, nil, err
}

// explain converts a Raft error into one of this package.
func (i *instance) explain(err error) error {
	var disk *diskError
	switch {
	case err == nil:
		return nil
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return i.notLeaderError()
	case errors.As(err, &disk):
		return fmt.Errorf("%w: %w", errUnknown, disk)
	}
	return fmt.Errorf("%w: %w", errUnknown, err)
}

// Verify returns nil if a majority confirms, after the call began, that this node is the leader. It writes nothing to
// disk. A leader must call it before it answers from the machine's state or extends a client's lease.
func (q *Quorum) Verify(ctx context.Context) error {
	i, err := q.leader()
	if err != nil {
		return err
	}
	term := i.leadTerm.Load()
	if err := i.transport.confirmLeadership(ctx, term); err != nil {
		return fmt.Errorf("confirm that this node leads: %w", err)
	}
	if !i.leads() || i.leadTerm.Load() != term {
		return i.notLeaderError()
	}
	return nil
}

// Greet opens a Raft stream to a node that claims to be the leader. If this node is no longer a voter, it learns that
// from the answer, and becomes a client.
func (q *Quorum) Greet(ctx context.Context, leader NodeID) {
	if i := q.current.Load(); i != nil {
		_, _ = i.reach(ctx, leader) // if the leader answers that this node was removed, greet stops the log
	}
}

// reach opens a stream to a node, and returns the address of its log.
func (i *instance) reach(ctx context.Context, id NodeID) (raft.ServerAddress, error) {
	ctx, cancel := context.WithTimeout(ctx, i.transport.pace.short)
	defer cancel()
	p := i.transport.peer(id)
	l, err := i.transport.open(ctx, p)
	if err != nil {
		return "", err
	}
	p.put(i.transport, l)
	log, _ := p.seen()
	return raft.ServerAddress(log.String()), nil
}

// HandOver transfers the leadership to another reachable voter, if this node is the leader. Call it before shutdown, so
// that the others need not detect the loss first.
func (q *Quorum) HandOver(ctx context.Context) error {
	i := q.current.Load()
	if i == nil || !i.leads() || len(i.voters()) < 2 {
		return nil
	}
	if err := i.await(ctx, func() raft.Future { return i.raft.LeadershipTransfer() }); err != nil {
		return fmt.Errorf("transfer leadership of the lock table: %w", err)
	}
	return nil
}

// votes reports whether a node is a voter with the log at address. An empty address matches any log.
func (i *instance) votes(id NodeID, address raft.ServerAddress) bool {
	return slices.ContainsFunc(i.configuration().Servers, func(s raft.Server) bool {
		return s.ID == raft.ServerID(id) && s.Suffrage == raft.Voter && (address == "" || s.Address == address)
	})
}

// await starts a Raft operation, such as a configuration change, and waits for it.
func (i *instance) await(ctx context.Context, begun func() raft.Future) error {
	if !i.begin() {
		return errStopped
	}
	done := make(chan error, 1)
	go func() { // ends at the latest when this node loses the leadership: see stop
		defer i.pending.Done()
		done <- begun().Error()
	}()
	select {
	case err := <-done:
		return i.explain(err)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}
