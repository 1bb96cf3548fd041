package quorum

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// mayStand tells whether this log is the one that the voters have taken in. One that began anew in place of one that was lost
// has no vote until the leader takes it in again, as it may have voted before: neither for itself, nor for another, who
// counts only the votes of the logs that it knows of.
func (t *transport) mayStand() error {
	for _, s := range t.host.configuration().Servers {
		if s.ID == raft.ServerID(t.node) && s.Suffrage == raft.Voter && s.Address == t.LocalAddr() {
			return nil
		}
	}
	return errors.New("this log has no vote (yet)")
}

// poll asks for a vote, of the log at address.
func (t *transport) poll(id raft.ServerID, address raft.ServerAddress, q *request) (answer, error) {
	if err := t.mayStand(); err != nil {
		return answer{}, err
	}
	p := t.peer(NodeID(id))
	a, err := t.call(p, q, nil, t.pace.short)
	if err != nil {
		return answer{}, err
	}
	if log, _ := p.seen(); log.String() != string(address) {
		return answer{}, fmt.Errorf("node %s has another log than the one that votes", id)
	}
	return a, nil
}

func (t *transport) RequestVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	q := &request{kind: kindVote, term: args.Term, index: args.LastLogIndex, logTerm: args.LastLogTerm, flag: args.LeadershipTransfer}
	a, err := t.poll(id, address, q)
	*resp = raft.RequestVoteResponse{Term: a.term, Granted: a.granted}
	return err
}

// RequestPreVote asks whether a node would vote for this one. Voters miss a dead leader at the same moment, when its streams end: so
// they ask in turn, lest each votes for itself. And they ask again: who is asked may miss the leader a moment later, and Raft
// would let a whole election's time pass.
func (t *transport) RequestPreVote(id raft.ServerID, address raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	q := &request{kind: kindPreVote, term: args.Term, index: args.LastLogIndex, logTerm: args.LastLogTerm}
	began, step := time.Now(), t.pace.raft/10
	var err error
	for pause := time.Duration(t.place()) * step; time.Since(began)+pause < t.pace.raft; pause = step + rand.N(2*step) {
		if !t.sleep(pause) {
			return raft.ErrTransportShutdown
		}
		if t.credit.heardSince(began) {
			return errors.New("there is a leader")
		}
		if !t.ballot.take(t.node, step/2) {
			continue
		}
		var a answer
		if a, err = t.poll(id, address, q); err == nil && a.granted {
			t.ballot.take(t.node, t.pace.raft/3)
			*resp = raft.RequestPreVoteResponse{Term: a.term, Granted: true}
			return nil
		}
		if err == nil && a.term > q.term { // Raft adopts that term, or it would ask in vain for ever
			*resp = raft.RequestPreVoteResponse{Term: a.term}
			return nil
		}
	}
	return err
}

// sleep lets d pass; false: the transport is closed.
func (t *transport) sleep(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-t.ctx.Done():
		return false
	}
}

// place returns which turn is this node's when the voters ask for votes: by name, without the leader that is missed.
func (t *transport) place() int {
	gone := t.credit.leader()
	voters := slices.DeleteFunc(votersOf(t.host.configuration()), func(id NodeID) bool { return id == gone })
	return max(0, slices.Index(voters, t.node))
}

// consider tells whether this node would vote for who asks, unless it is just helping another.
func (t *transport) consider(c *caller, q *request) (answer, error) {
	t.insist()
	t.appear(c.id)
	t.distrust() // the leader may live, and be out of reach for who asks alone
	t.adoptTerm(c, q)
	own, theirs := t.host.position(), mark{logTerm: q.logTerm, index: q.index}
	own.term = 0
	if own.behind(theirs) { // this node cannot win against it
		t.ballot.giveUp(t.node)
	}
	if !theirs.behind(own) && !t.ballot.take(c.id, t.pace.raft/20) { // Raft refuses a shorter log, so that takes no turn
		return answer{}, nil
	}
	a, err := t.preVote(c, q)
	if a.granted {
		t.ballot.take(c.id, t.pace.raft/3)
	}
	return a, err
}

// adoptTerm raises this node's term to that of a candidate whose log is behind. This node may be the only one that can
// win, and with its old term it would first lose an election. Raft refuses the vote, because of the log.
func (t *transport) adoptTerm(c *caller, q *request) {
	own := t.host.position()
	if q.term > own.term+1 && (mark{own.term, q.logTerm, q.index}).behind(own) && !t.host.led() {
		_, _ = t.vote(c, &request{term: q.term - 1, index: q.index, logTerm: q.logTerm})
	}
}

// preVote answers a pre-vote. That changes no state and promises nothing, so the transport may answer in Raft's place.
func (t *transport) preVote(c *caller, q *request) (answer, error) {
	if t.isNewVoter(c, q) {
		return answer{term: q.term, granted: !t.host.led()}, nil
	}
	r, err := t.submit(&raft.RequestPreVoteRequest{
		RPCHeader: t.header(c.id, c.log), Term: q.term, LastLogIndex: q.index, LastLogTerm: q.logTerm,
	}, nil)
	if a, ok := r.(*raft.RequestPreVoteResponse); ok {
		return answer{term: a.Term, granted: a.Granted}, err
	}
	return answer{}, err
}

// vote has Raft answer a request for a vote. The request of a new voter goes without the sender's ID, like those of the
// library's earlier releases. Raft then applies all its rules for votes, but does not look the sender up.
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
		t.credit.cut(t.pace.raft) // whoever leads now, it is not who did
	}
	return answer{term: a.Term, granted: a.Granted}, err
}

// isNewVoter tells whether a candidate has got its vote from an entry that this log lacks: it is no voter here, and its
// log is ahead. The library refuses such a candidate, though it may be the only one that can win. To vote for it is
// safe, because an election rests on the candidate's configuration alone.
func (t *transport) isNewVoter(c *caller, q *request) bool {
	own := t.host.position()
	ahead := q.term >= own.term && own.behind(mark{logTerm: q.logTerm, index: q.index})
	return ahead && !slices.Contains(votersOf(t.host.configuration()), c.id)
}

// ballot is whom this node is helping to lead, itself or another: for the moment that a question takes, and for as long as an election
// may where the answer was yes, nobody else gets its help. It keeps votes from being split; nothing else depends on it.
type ballot struct {
	mu    sync.Mutex
	who   NodeID
	until time.Time
}

// take helps a node for d, unless another is being helped.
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

// giveUp ends the help for a node.
func (b *ballot) giveUp(who NodeID) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.who == who {
		b.until = time.Time{}
	}
}
