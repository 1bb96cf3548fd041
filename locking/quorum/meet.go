package quorum

import (
	"bytes"
	"cmp"
	"fmt"

	"resonate/wire"
)

// A Standing is what a node tells another of its table when they meet.
type Standing struct {
	Node       NodeID
	Table      TableID // zero: none
	Generation uint64  // of the table
	Seen       uint64  // the highest of any other
	Index      uint64  // how far this node knows the table's log
	Shared     bool    // others have used the table
	Voter      bool
	Alone      bool // it is the only voter
	Led        bool // the table's leader can be reached from there
	// Deprecated: Lapsed is zero. An only voter that has lost its log is Restored.
	Lapsed   TableID
	Voters   uint64 // of a voter: how many there are, as far as it knows
	Turn     uint64 // how often the table's only vote has been handed over
	Heir     NodeID // if the last time was by this node: to whom
	Offer    LogID  // the copy that the heir is to take, until it is known to have done so
	Restored bool   // its state is an older copy, and it has not found out yet who votes
	Heard    uint64 // of a client: the highest index in an answer of any leader of the table
}

// An Action is what a node does when it has met another.
type Action int

const (
	Stay     Action = iota // as things are
	Found                  // call Quorum.Found: there is no table to follow
	Follow                 // call Quorum.Follow: the other's table is to be had, or better
	Wait                   // the other one founds a table
	Take                   // call Quorum.Take: the other has given its vote to this node
	Withdraw               // call Quorum.Withdraw: this node has forgotten something
)

func (a Action) String() string {
	return [...]string{"stay", "found", "follow", "wait", "take", "withdraw"}[a]
}

// A Verdict is what follows from a meeting.
type Verdict struct {
	Do  Action
	Why string
	// Raise is the generation to which the leader of the table is to raise it, 0: none. What follows the table waits for
	// that: its own tokens were of that generation or lower.
	Raise uint64
}

// Meet decides what the node at mine does about the one at theirs. Both decide alike, each for itself, and in whatever order
// tables meet, all end in the same one: a table that others have used comes before one of a lone node; then the higher
// generation, which one that was taken over has; then the smaller ID. Nothing depends on a table that is given up: what was
// locked in it is fenced, as the other's generation is raised above it.
func Meet(mine, theirs Standing) Verdict {
	switch {
	case mine.Table == TableID{} && theirs.Table == TableID{}:
		if mine.Node < theirs.Node {
			return Verdict{Do: Found, Why: "neither node has a lock table, and this one comes first"}
		}
		return Verdict{Do: Wait, Why: fmt.Sprintf("node %s founds the lock table", theirs.Node)}
	case mine.Table == TableID{}:
		return follow(mine, theirs, "the other has a lock table")
	case theirs.Table == TableID{}:
		return Verdict{Raise: over(mine, theirs)}
	case mine.Table == theirs.Table:
		return meetInTable(mine, theirs)
	case before(theirs, mine):
		return follow(mine, theirs, "its lock table comes before this one's")
	}
	return Verdict{Raise: over(mine, theirs)}
}

// meetInTable is Meet for two nodes of one table.
func meetInTable(mine, theirs Standing) Verdict {
	later, given := theirs.Turn > mine.Turn, theirs.Heir == mine.Node
	switch {
	case later && given && theirs.Offer != LogID{} && !mine.Restored:
		return Verdict{Do: Take, Why: fmt.Sprintf("node %s has handed over its vote", theirs.Node)}
	case later && (given || mine.Alone):
		return Verdict{Do: Withdraw, Why: fmt.Sprintf("node %s knows of a hand-over of the vote that this node has forgotten", theirs.Node)}
	case mine.Alone && max(theirs.Index, theirs.Heard) > mine.Index:
		return Verdict{Do: Withdraw, Why: fmt.Sprintf("node %s knows entry %d of the log, and this node, the only voter, has %d",
			theirs.Node, max(theirs.Index, theirs.Heard), mine.Index)}
	}
	// They may know of another table that this one's leader has not met.
	return Verdict{Raise: above(mine.Generation, max(mine.Seen, theirs.Seen))}
}

// before tells whether a's table is kept where a and b meet.
func before(a, b Standing) bool {
	if a.Shared != b.Shared {
		return a.Shared
	}
	return cmp.Or(-cmp.Compare(a.Generation, b.Generation), bytes.Compare(a.Table[:], b.Table[:])) < 0
}

func follow(mine, theirs Standing, why string) Verdict {
	return Verdict{Do: Follow, Why: why, Raise: over(theirs, mine)}
}

// over returns the generation that winner's table needs to be above all that loser has seen, 0: it is.
func over(winner, loser Standing) uint64 {
	return above(winner.Generation, max(loser.Seen, loser.Generation))
}

func above(generation, seen uint64) uint64 {
	if generation <= seen && seen > 0 {
		return seen + 1
	}
	return 0
}

const maxStanding = 1 << 10

func (s *Standing) fields(c *wire.Codec) {
	wire.String(c, 1, &s.Node)
	wire.FullArray(c, 2, s.Table[:])
	wire.Uint(c, 3, &s.Generation)
	wire.Uint(c, 4, &s.Seen)
	wire.Uint(c, 5, &s.Index)
	wire.Bool(c, 6, &s.Shared)
	wire.Bool(c, 7, &s.Voter)
	wire.Bool(c, 8, &s.Alone)
	wire.Bool(c, 9, &s.Led)
	wire.Uint(c, 11, &s.Voters)
	wire.Uint(c, 12, &s.Turn)
	wire.String(c, 13, &s.Heir)
	wire.Array(c, 14, s.Offer[:])
	wire.Bool(c, 15, &s.Restored)
	wire.Uint(c, 16, &s.Heard)
}

// Encode returns the message that DecodeStanding reads.
func (s *Standing) Encode() []byte { return wire.Append(nil, s.fields) }

// DecodeStanding reads a message from a peer. Whose it is, the caller checks.
func DecodeStanding(b []byte) (Standing, error) {
	var s Standing
	if len(b) > maxStanding {
		return s, fmt.Errorf("read standing: %w", malformed("%d bytes", len(b)))
	}
	err := format.Decode(b, s.fields)
	if err == nil && (len(s.Node) > maxNodeID || max(s.Generation, s.Seen, s.Turn) >= maxGeneration) {
		err = malformed("a node ID or generation")
	}
	if err != nil {
		return Standing{}, fmt.Errorf("read standing: %w", err)
	}
	return s, nil
}
