package quorum

import (
	"bytes"
	"cmp"
	"fmt"

	"resonate/pkg/encoding/wire"
)

// This file decides what a node does when it learns of another node's table. Nodes that started apart each have their
// own table, and must end up in one. The decision is a function of the two announced states, without I/O. change.go,
// vote.go and restored.go carry it out.

// A TableState is the state of a node's table, as it announces it to other nodes.
type TableState struct {
	Node         NodeID
	Table        TableID // zero if it has none
	Generation   uint64  // of the table
	Seen         uint64  // the highest generation seen of any other table
	Index        uint64  // the last index of the table's log that the node knows to be committed
	Shared       bool    // other nodes have used the table
	Voter        bool
	Alone        bool   // it is the only voter
	HasLeader    bool   // the node can reach the table's leader
	Voters       uint64 // from a voter: the number of voters that it knows of
	Turn         uint64 // how often the table's sole voter has handed its vote to another node
	Recipient    NodeID // the node that got the vote, if this node made the last hand-over
	Offer        LogID  // the table's copy that Recipient is to start from, until it is known to have done so
	Restored     bool   // its state is from a backup or outdated, and it has not yet learned who votes
	HighestIndex uint64 // from a client: the highest index in an answer of any leader of the table
	Hops         uint8  // its distance from the leader, in connections; 0 if it leads or has no route
}

// An Action is what a node should do about its lock table after another node has announced its own.
type Action int

const (
	Stay     Action = iota // change nothing
	Found                  // call Quorum.Found: there is no table to follow
	Follow                 // call Quorum.Follow: only the other node has a table, or its table ranks higher
	Wait                   // change nothing: the other node founds a table
	Take                   // call Quorum.Take: the other has given its vote to this node
	Withdraw               // call Quorum.Withdraw: this node's state is outdated
)

func (a Action) String() string {
	return [...]string{"stay", "found", "follow", "wait", "take", "withdraw"}[a]
}

// A Verdict is Reconcile's decision on what a node does about another node's table, with the reason for the log.
type Verdict struct {
	Do  Action
	Why string
	// Raise is the generation to which the table's leader should raise it, or 0. A node that is to follow the table
	// waits for that, because its own tokens must rank below the table's new ones.
	Raise uint64
}

// Reconcile decides what the node in state mine does about the node in state theirs. Both decide independently and
// consistently, and all nodes end up in one table, in whatever order they learn of each other. A table that several
// nodes have used ranks above a lone node's; then the higher generation wins, which favors a table that was taken over;
// then the smaller ID. Giving up a table is safe: the tokens of its locks rank below all new ones, because the winner's
// generation is raised above it.
func Reconcile(mine, theirs TableState) Verdict {
	switch {
	case mine.Table == TableID{} && theirs.Table == TableID{}:
		if mine.Node < theirs.Node {
			return Verdict{Do: Found, Why: "neither node has a lock table, and this one has priority"}
		}
		return Verdict{Do: Wait, Why: fmt.Sprintf("node %s creates the lock table", theirs.Node)}
	case mine.Table == TableID{}:
		return follow(mine, theirs, "the other node has a lock table")
	case theirs.Table == TableID{}:
		return Verdict{Raise: generationOver(mine, theirs)}
	case mine.Table == theirs.Table:
		return reconcileInTable(mine, theirs)
	case ranksAbove(theirs, mine):
		return follow(mine, theirs, "the other node's lock table has priority")
	}
	return Verdict{Raise: generationOver(mine, theirs)}
}

// reconcileInTable is Reconcile for two nodes of one table. It detects that the vote was handed to this node, or that
// this node has forgotten a hand-over or entries of its log, and so must be an old copy.
func reconcileInTable(mine, theirs TableState) Verdict {
	later, given := theirs.Turn > mine.Turn, theirs.Recipient == mine.Node
	switch {
	case later && given && theirs.Offer != LogID{} && !mine.Restored:
		return Verdict{Do: Take, Why: fmt.Sprintf("node %s has handed over its vote", theirs.Node)}
	case later && (given || mine.Alone):
		return Verdict{Do: Withdraw, Why: fmt.Sprintf("node %s knows of a hand-over of the vote that this node has forgotten", theirs.Node)}
	case mine.Alone && max(theirs.Index, theirs.HighestIndex) > mine.Index:
		return Verdict{Do: Withdraw, Why: fmt.Sprintf("node %s knows entry %d of the log, and this node, the only voter, has %d",
			theirs.Node, max(theirs.Index, theirs.HighestIndex), mine.Index)}
	}
	// The other node may know of a table that this table's leader has not met.
	return Verdict{Raise: generationAbove(mine.Generation, max(mine.Seen, theirs.Seen))}
}

// ranksAbove reports whether a's table ranks above b's, and so is kept when they meet.
func ranksAbove(a, b TableState) bool {
	if a.Shared != b.Shared {
		return a.Shared
	}
	return cmp.Or(-cmp.Compare(a.Generation, b.Generation), bytes.Compare(a.Table[:], b.Table[:])) < 0
}

func follow(mine, theirs TableState, why string) Verdict {
	return Verdict{Do: Follow, Why: why, Raise: generationOver(theirs, mine)}
}

// generationOver returns the generation that winner's table needs to be above all that loser has seen, or 0 if it
// already is.
func generationOver(winner, loser TableState) uint64 {
	return generationAbove(winner.Generation, max(loser.Seen, loser.Generation))
}

// generationAbove returns seen+1 if generation has to be raised to exceed seen, and otherwise 0.
func generationAbove(generation, seen uint64) uint64 {
	if generation <= seen && seen > 0 {
		return seen + 1
	}
	return 0
}

const maxStateSize = 1 << 10

func (s *TableState) fields(c *wire.Codec) {
	wire.String(c, 1, &s.Node)
	wire.FullArray(c, 2, s.Table[:])
	wire.Uint(c, 3, &s.Generation)
	wire.Uint(c, 4, &s.Seen)
	wire.Uint(c, 5, &s.Index)
	wire.Bool(c, 6, &s.Shared)
	wire.Bool(c, 7, &s.Voter)
	wire.Bool(c, 8, &s.Alone)
	wire.Bool(c, 9, &s.HasLeader)
	wire.Uint(c, 11, &s.Voters)
	wire.Uint(c, 12, &s.Turn)
	wire.String(c, 13, &s.Recipient)
	wire.Array(c, 14, s.Offer[:])
	wire.Bool(c, 15, &s.Restored)
	wire.Uint(c, 16, &s.HighestIndex)
	wire.Uint(c, 17, &s.Hops)
}

// Encode returns the message that DecodeTableState reads.
func (s *TableState) Encode() []byte { return wire.Append(nil, s.fields) }

// DecodeTableState reads a message from a peer. The caller checks that Node is the sender.
func DecodeTableState(b []byte) (TableState, error) {
	var s TableState
	if len(b) > maxStateSize {
		return s, fmt.Errorf("read standing: %w", malformed("%d bytes", len(b)))
	}
	err := format.Decode(b, s.fields)
	if err == nil && (len(s.Node) > maxNodeID || max(s.Generation, s.Seen, s.Turn) >= maxGeneration) {
		err = malformed("a node ID or generation")
	}
	if err != nil {
		return TableState{}, fmt.Errorf("read standing: %w", err)
	}
	return s, nil
}
