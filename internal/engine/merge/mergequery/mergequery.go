// Package mergequery finds out whether another node merges two conflicting versions that this node cannot merge.
//
// Only the authors of the two versions can know their common base. So the node asks those, and makes a conflict copy as
// soon as none of them has announced a result. It waits for a time only where it cannot ask.
package mergequery

import (
	"slices"
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/syncproto"
)

const (
	// answerTime is the wait for a connected author. That answers as soon as it has a result or gives up, but may first
	// wait for a majority, for the lock and for the other text.
	answerTime = 45 * time.Second
	// maxWait is the wait for an author whose session was lost. When a network is back, some peers are heard up to 4
	// seconds before others.
	maxWait = 5 * time.Second
	// grace is the wait for an author that answers no queries, and for one that this node has no direct session with.
	// If such a node can merge, it does so at once.
	grace = 400 * time.Millisecond

	// maxOwed is how many queries of one peer may wait for their answers. Further ones are answered at once.
	maxOwed = 1 << 14
)

// Sessions has the sessions over which this node asks and answers. It is not safe for concurrent use.
type Sessions struct {
	self   merkle.NodeID
	lastID uint64
	byNode map[merkle.NodeID]*session
}

type session struct {
	send  func(*syncproto.MergeQuery) // nil: the peer does not know the query
	ended bool
	owed  []*syncproto.MergeQuery // the peer's queries that have no answer yet
}

// New returns the Sessions of the node self.
func New(self merkle.NodeID) *Sessions {
	return &Sessions{self: self, byNode: make(map[merkle.NodeID]*session)}
}

// Joined notes a new session with a node. send queues a message behind all announcements. It is nil if the node does
// not know the query.
func (s *Sessions) Joined(node merkle.NodeID, send func(*syncproto.MergeQuery)) {
	s.byNode[node] = &session{send: send}
}

// Parted notes that the session with a node has ended.
func (s *Sessions) Parted(node merkle.NodeID) { s.byNode[node] = &session{ended: true} }

// A Question is about one conflict. The nil Question has not been asked yet.
type Question struct {
	query   syncproto.MergeQuery
	since   time.Time
	authors []author // other than this node
}

type author struct {
	node     merkle.NodeID
	asked    *session // nil: it was not asked
	answered bool
}

// Begin returns the question about two versions of a path.
func (s *Sessions) Begin(path string, mine, theirs *merkle.Entry, now time.Time) *Question {
	s.lastID++
	q := &Question{query: syncproto.MergeQuery{ID: s.lastID, Path: path}, since: now}
	for _, node := range slices.Compact([]merkle.NodeID{mine.Version.Author, theirs.Version.Author}) {
		if node == s.self {
			q.query.Author = true
		} else {
			q.authors = append(q.authors, author{node: node})
		}
	}
	return q
}

// Ask sends q to the authors that can be asked and have not been asked in their current sessions.
func (s *Sessions) Ask(q *Question) {
	for i := range q.authors {
		if a := &q.authors[i]; s.unasked(a) {
			a.asked = s.byNode[a.node]
			a.asked.send(&q.query)
		}
	}
}

func (s *Sessions) unasked(a *author) bool {
	peer := s.byNode[a.node]
	return !a.answered && peer != nil && peer.send != nil && a.asked != peer
}

// State returns how far q has come.
func (s *Sessions) State(q *Question, now time.Time) (state reconcile.MergeQueryState) {
	if q == nil {
		return reconcile.MergeQueryState{Due: true}
	}
	for _, a := range q.authors {
		if a.answered {
			continue
		}
		limit := grace
		switch peer := s.byNode[a.node]; {
		case peer == nil:
		case peer.ended:
			limit = maxWait
		case peer.send != nil:
			limit = answerTime
		}
		state.Due = state.Due || s.unasked(&a)
		state.Wait = max(state.Wait, limit-now.Sub(q.since))
	}
	return state
}

// Answered handles an answer, if it is one to q.
func (q *Question) Answered(from merkle.NodeID, m *syncproto.MergeQuery) {
	if q == nil || q.query.ID != m.ID {
		return
	}
	for i := range q.authors {
		if a := &q.authors[i]; a.node == from {
			a.answered = true
		}
	}
}

// Delays reports whether the answer to a peer's query waits for the answers to q. An author never waits for a node that
// is asking itself, so no nodes wait for each other.
func (q *Question) Delays(m *syncproto.MergeQuery) bool { return q.query.Author && !m.Author }

// Asked handles a peer's query.
func (s *Sessions) Asked(from merkle.NodeID, m *syncproto.MergeQuery) {
	switch peer := s.byNode[from]; {
	case peer == nil || peer.send == nil:
	case len(peer.owed) >= maxOwed:
		peer.answer(m)
	default:
		peer.owed = append(peer.owed, m)
	}
}

// Answer answers the queries of peers, but for those about which this node may still announce a result.
func (s *Sessions) Answer(mayResolve func(*syncproto.MergeQuery) bool) {
	for _, peer := range s.byNode {
		peer.owed = slices.DeleteFunc(peer.owed, func(m *syncproto.MergeQuery) bool {
			done := !mayResolve(m)
			if done {
				peer.answer(m)
			}
			return done
		})
	}
}

func (p *session) answer(m *syncproto.MergeQuery) {
	p.send(&syncproto.MergeQuery{ID: m.ID, Path: m.Path, Done: true})
}
