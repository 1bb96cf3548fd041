package quorum

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"resonate/pkg/timers"
)

// This file changes the set of voters. Raft changes one voter at a time, and each step takes effect before it is
// committed. A step after which the reachable voters are no majority therefore stops the table.
//
// So the leader first finds out which nodes answer, and then takes only steps that keep their majority: it adds nodes
// that answer, removes those that do not, and removes the rest last. voters.go chooses the set, and addvoters.go has
// the step from one voter to three.

// Unreachable is the error of SetVoters if a node that it needs does not answer. The voters are unchanged.
type Unreachable struct {
	Node NodeID
	Err  error
}

func (e *Unreachable) Error() string { return fmt.Sprintf("node %s cannot vote: %v", e.Node, e.Err) }
func (e *Unreachable) Unwrap() error { return e.Err }

// catchUpInterval is how often the leader checks whether a new voter has caught up.
const catchUpInterval = 20 * time.Millisecond

// SetVoters makes the given nodes the voters. Current voters among them may be unreachable, as long as a majority of
// the given nodes is reachable. New voters get the log before their vote. Only the leader can call it, and it should
// retry on failure.
func (q *Quorum) SetVoters(ctx context.Context, want []NodeID) error {
	i, err := q.leader()
	if err != nil {
		return err
	}
	if len(want) == 0 || len(want) > maxServers {
		return fmt.Errorf("set %d voters: want 1 to %d", len(want), maxServers)
	}
	reached, err := i.probeVoters(ctx, want)
	if err != nil {
		return err
	}
	if i, err = q.expand(ctx, i, want, reached); err != nil {
		return fmt.Errorf("go from one voter of the lock table to %d: %w", len(want), err)
	}
	for _, id := range without(want, q.config.Node) {
		if err := i.addVoter(ctx, id, want, reached); err != nil {
			return fmt.Errorf("make node %s a voter of the lock table: %w", id, err)
		}
	}
	for _, id := range i.unwanted(want, reached) {
		if err := i.remove(ctx, id, reached); err != nil {
			return fmt.Errorf("remove node %s from the voters: %w", id, err)
		}
	}
	q.wake()
	return nil
}

// reached has the address of the log of each node that has answered, including this one.
type reached map[NodeID]raft.ServerAddress

// probeVoters contacts the current voters and the wanted ones. It fails if a new voter does not answer, or if the
// wanted voters that answer would be no majority.
func (i *instance) probeVoters(ctx context.Context, want []NodeID) (reached, error) {
	self, voters := i.transport.node, i.voters()
	others := without(slices.Compact(slices.Sorted(slices.Values(slices.Concat(voters, want)))), self)
	addresses, errs := make([]raft.ServerAddress, len(others)), make([]error, len(others))
	var wg sync.WaitGroup
	for n, id := range others {
		wg.Go(func() { addresses[n], errs[n] = i.reach(ctx, id) })
	}
	wg.Wait()
	out := reached{self: i.transport.LocalAddr()}
	missing := 0
	for n, id := range others {
		switch {
		case errs[n] == nil:
			out[id] = addresses[n]
		case slices.Contains(want, id):
			if missing++; !slices.Contains(voters, id) || 2*missing >= len(want) {
				return nil, &Unreachable{id, errs[n]}
			}
		}
	}
	return out, nil
}

// unwanted returns the nodes to remove, in a safe order: unreachable ones first, and the leader last.
func (i *instance) unwanted(want []NodeID, reached reached) []NodeID {
	var silent, answering, self []NodeID
	for _, s := range i.configuration().Servers {
		switch id := NodeID(s.ID); {
		case slices.Contains(want, id):
		case id == i.transport.node:
			self = append(self, id)
		case reached[id] == "":
			silent = append(silent, id)
		default:
			answering = append(answering, id)
		}
	}
	return slices.Concat(silent, answering, self)
}

// remove takes a node out of the configuration.
func (i *instance) remove(ctx context.Context, id NodeID, reached reached) error {
	// Commit an empty Raft entry first, which proves that a majority is alive. If another voter had just died, the
	// removal would exist only in this log, and the unreachable node could not restore the majority by returning.
	if reached[id] == "" {
		if err := i.await(ctx, func() raft.Future { return i.raft.Barrier(0) }); err != nil {
			return err
		}
	}
	return i.await(ctx, func() raft.Future { return i.raft.RemoveServer(raft.ServerID(id), 0, 0) })
}

// addVoter makes another node, one of want, a voter with its current log. An unreachable voter keeps its vote.
func (i *instance) addVoter(ctx context.Context, id NodeID, want []NodeID, reached reached) error {
	address := reached[id]
	if i.votes(id, address) {
		return nil
	}
	if i.votes(id, "") { // it lost the log that it voted with; the new log must not count as the old one
		if err := i.remove(ctx, id, reached); err != nil {
			return err
		}
	}
	if err := i.addNonvoter(ctx, id, address); err != nil {
		return err
	}
	// Remove an unreachable voter before adding its successor. With both, a majority would need one more reachable
	// node.
	if out := i.unwanted(want, reached); len(out) > 0 && reached[out[0]] == "" {
		if err := i.remove(ctx, out[0], reached); err != nil {
			return err
		}
	}
	return i.await(ctx, func() raft.Future {
		// Raft sends the entry before it counts the new voter, and drops an answer that comes in between. If the
		// majority needs that answer, the entry commits only with a further one.
		defer i.raft.Barrier(0)
		return i.raft.AddVoter(raft.ServerID(id), address, 0, 0)
	})
}

// addNonvoter adds a node as a non-voter, and waits until its log at address has all entries.
func (i *instance) addNonvoter(ctx context.Context, id NodeID, address raft.ServerAddress) error {
	if err := i.await(ctx, func() raft.Future { return i.raft.AddNonvoter(raft.ServerID(id), address, 0, 0) }); err != nil {
		return err
	}
	for target := i.raft.LastIndex(); !i.transport.peer(id).has(address, target); {
		if err := timers.Sleep(ctx, catchUpInterval); err != nil {
			return fmt.Errorf("wait until it has the log: %w", err)
		}
		if !i.leads() {
			return i.notLeaderError()
		}
	}
	return nil
}
