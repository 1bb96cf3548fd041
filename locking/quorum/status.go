package quorum

import "slices"

// This file reports a node's role in its table: Status to the caller, and TableState to other nodes. The package
// comment lists the roles.

// A Role is a node's part in a table.
type Role string

const (
	NoTable Role = "none"   // it knows of no table
	Client  Role = "client" // it keeps no log
	Voter   Role = "voter"  // it keeps the log, or is about to receive it
)

// Status is the state of a node's part in its table.
type Status struct {
	Role       Role
	Table      TableID
	Generation uint64 // the highest generation of the table known here
	Shared     bool
	Leader     NodeID // empty if none is known, or this node is a client
	Leading    bool   // this node is the leader, and has applied all commits of earlier terms
	Term       uint64 // if it changes while Leading, the leadership was lost and regained
	Voters     []NodeID
	Restored   bool  // its state is from a backup or outdated, and it has not yet learned who votes
	Problem    error // why this voter cannot vote; usually a *diskError
}

func (s Status) equal(o Status) bool {
	return s.Role == o.Role && s.Table == o.Table && s.Generation == o.Generation && s.Shared == o.Shared && s.Restored == o.Restored &&
		s.Leader == o.Leader && s.Leading == o.Leading && s.Term == o.Term && slices.Equal(s.Voters, o.Voters) && s.Problem == o.Problem
}

// Status returns the current status.
func (q *Quorum) Status() Status {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.status()
}

func (q *Quorum) status() Status {
	r := q.record
	s := Status{Role: NoTable, Table: r.table, Generation: r.generation, Shared: r.shared, Restored: r.restored, Problem: q.problem}
	switch {
	case r.log != (LogID{}):
		s.Role = Voter
	case r.table != (TableID{}):
		s.Role = Client
	}
	if i := q.current.Load(); i != nil {
		s.Leader, s.Term, s.Leading = i.leader(), i.term(), i.leads()
		s.Voters = i.voters()
	}
	return s
}

// Changes returns a channel that signals changes of Status. Several changes may be merged into one signal.
func (q *Quorum) Changes() <-chan struct{} { return q.changes }

// TableState returns the state to announce to other nodes. On a client, the caller fills in Index, HighestIndex and
// HasLeader.
func (q *Quorum) TableState() TableState {
	q.mu.Lock()
	defer q.mu.Unlock()
	r := q.record
	s := TableState{
		Node: q.config.Node, Table: r.table, Generation: r.generation, Seen: r.seen, Shared: r.shared,
		Voter: r.log != LogID{}, Alone: r.alone, Turn: r.turn, Recipient: r.recipient, Offer: r.offer, Restored: r.restored,
	}
	if i := q.current.Load(); i != nil {
		s.HasLeader, s.Index, s.Voters = i.leader() != "", i.raft.LastIndex(), uint64(len(i.voters()))
		if !r.alone { // later entries may have been overwritten elsewhere, and must not make a sole voter look restored
			s.Index = max(i.raft.CommitIndex(), i.raft.AppliedIndex())
		}
	} else {
		s.Alone = false // the log's length is unknown, so it cannot be compared with what others have seen
	}
	return s
}
