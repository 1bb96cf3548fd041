package quorum

import (
	"cmp"
	"slices"
	"time"
)

// This file decides which members should vote, without I/O. reconfigure.go and vote.go carry out the change.

// A Member is a node that may be a voter.
type Member struct {
	ID       NodeID
	AlwaysOn bool          // it stays online, unlike a laptop
	Witness  bool          // it only votes and has no folder; implies AlwaysOn
	Up       bool          // it is connected now
	Gone     bool          // it must not vote: it was removed, is about to be, or abstains
	Away     time.Duration // how long the leader has not been able to reach it
}

// longAway is how long a voter may be unreachable before another node replaces it. Most restarts finish sooner, and
// meanwhile one more failure stops all locks. A machine that sleeps at night is replaced in the evening by one that
// does not; otherwise a table whose voters all sleep would have no majority until the morning. The replaced machine
// loses nothing: it gets locks as a client when it returns.
const longAway = 90 * time.Second

// Voters returns the nodes that should vote: three if at least three always-on nodes are available, five if want is 5
// and that many are, and otherwise one. It never returns two or four, which survive no more failures than one or three.
// self is the current leader.
//
// A current voter keeps its vote, even while unreachable, until it is gone, or has been away for long and can be
// replaced. New voters must be up, and witnesses are preferred. If there are not enough for three, self remains the
// only voter, or an always-on node takes over from it. If self is gone, any node that is up does.
func Voters(self NodeID, current []NodeID, members []Member, want int) []NodeID {
	votes := func(m Member) bool { return slices.Contains(current, m.ID) }
	var eligible []Member // always on, and either connected or voting already
	for _, m := range members {
		if !m.Gone && (m.AlwaysOn || m.Witness) && (m.Up || votes(m) || m.ID == self) {
			eligible = append(eligible, m)
		}
	}
	rank := func(m Member) int { // the lower the better
		switch {
		case votes(m) && m.Away >= longAway:
			return 3
		case votes(m):
			return 0
		case m.Witness:
			return 1
		}
		return 2
	}
	slices.SortFunc(eligible, func(a, b Member) int {
		return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a.ID, b.ID))
	})
	for _, n := range []int{5, 3} {
		if n <= max(want, 3) && len(eligible) >= n {
			return ids(eligible[:n])
		}
	}
	return []NodeID{chooseSoleVoter(self, eligible, members)}
}

// chooseSoleVoter chooses the only voter: the leader, unless it is not always on and an always-on node is up, or it is
// gone and any other node is up. eligible has the always-on members, the best first.
func chooseSoleVoter(self NodeID, eligible, members []Member) NodeID {
	if slices.ContainsFunc(eligible, func(m Member) bool { return m.ID == self }) {
		return self
	}
	if slices.ContainsFunc(members, func(m Member) bool { return m.ID == self && m.Gone }) {
		eligible = slices.Concat(eligible, slices.SortedFunc(slices.Values(members), func(a, b Member) int { return cmp.Compare(a.ID, b.ID) }))
	}
	for _, m := range eligible {
		if m.Up && !m.Gone {
			return m.ID
		}
	}
	return self
}

func ids(members []Member) []NodeID {
	out := make([]NodeID, len(members))
	for i, m := range members {
		out[i] = m.ID
	}
	slices.Sort(out)
	return out
}
