package quorum

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"resonate/pkg/timers"
)

// This file carries Raft's elections over the transport (transport.go), and adjusts them in three ways:
//
//   - Only a log that is registered as a voter may ask for votes, and only the votes of such logs count.
//   - Candidates take turns, and each voter supports one at a time, so that a split vote does not cost another timeout.
//   - A voter whose log lacks the latest change of the voters may vote for a candidate that this change has added.

// requestBallot sends a vote or pre-vote request to the node id, whose log must be the one at address.
//
// A log that replaces a lost one has no vote until the leader adds it again, because the node may already have voted in
// this term. So the request fails if the configuration does not list this node's own log as a voter, or if another log
// than the registered one answers.
func (t *transport) requestBallot(id raft.ServerID, address raft.ServerAddress, q *request) (answer, error) {
	if !t.host.votes(t.node, t.LocalAddr()) {
		return answer{}, errors.New("this node is not a voter yet")
	}
	p := t.peer(NodeID(id))
	a, err := t.call(p, q, nil, t.pace.short)
	if err != nil {
		return answer{}, err
	}
	if log, _ := p.seen(); log.String() != string(address) {
		return answer{}, fmt.Errorf("node %s has a different log from the one registered as a voter", id)
	}
	return a, nil
}

func (t *transport) RequestVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	q := &request{kind: kindVote, term: args.Term, index: args.LastLogIndex, logTerm: args.LastLogTerm, flag: args.LeadershipTransfer}
	a, err := t.requestBallot(id, address, q)
	*resp = raft.RequestVoteResponse{Term: a.term, Granted: a.granted}
	return err
}

// RequestPreVote asks whether a node would vote for this one. All voters detect a dead leader at the same moment, when
// its streams close, so they take turns to avoid a split vote. They also retry: the other node may detect the loss a
// moment later, and Raft would wait for a whole election timeout.
func (t *transport) RequestPreVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	q := &request{kind: kindPreVote, term: args.Term, index: args.LastLogIndex, logTerm: args.LastLogTerm}
	began, step := time.Now(), t.pace.raft/10
	var err error
	for pause := time.Duration(t.candidateRank()) * step; time.Since(began)+pause < t.pace.raft; pause = step + rand.N(2*step) {
		if timers.Sleep(t.ctx, pause) != nil {
			return raft.ErrTransportShutdown
		}
		if t.lease.heardSince(began) {
			return errors.New("a leader already exists")
		}
		if !t.ballot.take(t.node, step/2) {
			continue
		}
		var a answer
		if a, err = t.requestBallot(id, address, q); err == nil && a.granted {
			t.ballot.take(t.node, t.pace.raft/3)
			*resp = raft.RequestPreVoteResponse{Term: a.term, Granted: true}
			return nil
		}
		if err == nil && a.term > q.term { // Raft must adopt that term, or it would keep asking in vain
			*resp = raft.RequestPreVoteResponse{Term: a.term}
			return nil
		}
	}
	return err
}

// candidateRank returns this node's turn in requesting votes: its position by name among the voters, not counting the
// last leader.
func (t *transport) candidateRank() int {
	gone := t.lease.leader()
	return max(0, slices.Index(without(t.host.voters(), gone), t.node))
}

// handlePreVote answers a pre-vote request. It refuses while this node supports another candidate. The request also
// shows that the candidate has lost its leader, so a leader sends heartbeats at once, and a follower probes its leader.
func (t *transport) handlePreVote(c *caller, q *request) (answer, error) {
	t.forceHeartbeats()
	t.heartbeatNow(c.id)
	t.probeLeader() // the leader may be alive, and unreachable only for the candidate
	t.adoptTerm(c, q)
	own, theirs := t.host.position(), mark{logTerm: q.logTerm, index: q.index}
	own.term = 0
	if own.behind(theirs) { // this node cannot win against a candidate with a longer log
		t.ballot.giveUp(t.node)
	}
	if !theirs.behind(own) && !t.ballot.take(c.id, t.pace.raft/20) { // Raft refuses a shorter log anyway
		return answer{}, nil
	}
	a, err := t.preVote(c, q)
	if a.granted {
		t.ballot.take(c.id, t.pace.raft/3)
	}
	return a, err
}

// adoptTerm raises this node's term to that of a candidate whose log is behind. This node may be the only one that can
// win, and with its old term it would first lose an election. adoptTerm passes Raft a vote request in that term: Raft
// adopts the term, and refuses the vote because of the candidate's log.
func (t *transport) adoptTerm(c *caller, q *request) {
	own := t.host.position()
	if q.term > own.term+1 && (mark{own.term, q.logTerm, q.index}).behind(own) && t.host.leader() == "" {
		_, _ = t.vote(c, &request{term: q.term - 1, index: q.index, logTerm: q.logTerm})
	}
}

// preVote answers a pre-vote. That changes no state and promises nothing, so the transport may answer in Raft's place.
func (t *transport) preVote(c *caller, q *request) (answer, error) {
	if t.isNewVoter(c, q) {
		return answer{term: q.term, granted: t.host.leader() == ""}, nil
	}
	r, err := t.submit(&raft.RequestPreVoteRequest{
		RPCHeader: t.header(c.id, c.log), Term: q.term, LastLogIndex: q.index, LastLogTerm: q.logTerm,
	}, nil)
	if a, ok := r.(*raft.RequestPreVoteResponse); ok {
		return answer{term: a.Term, granted: a.Granted}, err
	}
	return answer{}, err
}

// vote passes a vote request to Raft. If the candidate became a voter by an entry that this log lacks, the request
// omits its ID, as requests did in the library's earlier releases. Raft then applies all its rules for votes, but does
// not check that the candidate is in its configuration.
func (t *transport) vote(c *caller, q *request) (answer, error) {
	header := t.header(c.id, c.log)
	if t.isNewVoter(c, q) {
		header.ID = nil
	}
	r, err := t.submit(&raft.RequestVoteRequest{
		RPCHeader: header, Term: q.term, LastLogIndex: q.index, LastLogTerm: q.logTerm, LeadershipTransfer: q.flag,
	}, nil)
	a, ok := r.(*raft.RequestVoteResponse)
	if !ok {
		return answer{}, err
	}
	if a.Granted {
		t.lease.limit(t.pace.raft) // a new leader is being elected
	}
	return answer{term: a.Term, granted: a.Granted}, err
}

// isNewVoter reports whether a candidate became a voter by an entry that this log lacks: it is not a voter here, and
// its log is ahead. The library refuses such a candidate, though it may be the only one that can win. Voting for it is
// safe, because an election depends only on the candidate's configuration.
func (t *transport) isNewVoter(c *caller, q *request) bool {
	own := t.host.position()
	ahead := q.term >= own.term && own.behind(mark{logTerm: q.logTerm, index: q.index})
	return ahead && !slices.Contains(t.host.voters(), c.id)
}

// A ballot records which candidate this node supports, possibly itself. The node supports no other during a pre-vote
// or, after it has granted one, for the length of an election. That only avoids split votes: safety does not depend on
// it.
type ballot struct {
	mu    sync.Mutex
	who   NodeID
	until time.Time
}

// take reserves this node's support in an election for the candidate who, for the time d. It returns false if another
// one is being supported.
func (b *ballot) take(who NodeID, d time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	if b.who != who && now.Before(b.until) {
		return false
	}
	if until := now.Add(d); b.who != who || until.After(b.until) {
		b.who, b.until = who, until
	}
	return true
}

// giveUp frees this node to support any candidate, if it is supporting who.
func (b *ballot) giveUp(who NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.who == who {
		b.until = time.Time{}
	}
}
