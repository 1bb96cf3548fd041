package userlocks

import (
	"context"
	"path"
	"strings"
	"sync"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/folder/audit"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// Notes passes lock events to the replica's audit log and event feed. It is safe for concurrent use.
type Notes struct {
	replica *replica.Replica
	own     noteQueue // notes of this node's locks, and news that are ready to report
	news    noteQueue // news of all locks, waiting for the changes made under them
	subscribers
}

// NewNotes returns the Notes of one node. Events are queued until Run is called.
func NewNotes(r *replica.Replica) *Notes {
	n := &Notes{replica: r}
	n.own.more, n.news.more = make(chan struct{}, 1), make(chan struct{}, 1)
	return n
}

// Run forwards notes and news until ctx ends.
func (n *Notes) Run(ctx context.Context) error {
	var relay sync.WaitGroup
	relay.Go(func() { n.forwardNews(ctx) })
	n.forwardNotes(ctx)
	relay.Wait()
	return nil
}

// Flush forwards the notes that are still queued at shutdown.
func (n *Notes) Flush() { n.replica.NoteLocks(n.own.take()) }

// A noteQueue buffers notes, so that the lock service does not wait for the replica.
type noteQueue struct {
	mu   sync.Mutex
	list []lockNote
	lost uint64
	more chan struct{} // signals that there are notes
	busy bool          // the last result of next is still being processed
}

// A lockNote is an event of one of this node's locks, or news of all nodes' locks.
type lockNote struct {
	replica.LockNote
	lockEvent
	last bool                    // the node is stopping, so do not wait for news
	news *lockservice.EventBatch // if set, the only other valid field is Time
}

// maxLockNotes limits the length of a noteQueue.
const maxLockNotes = 1 << 14

func (q *noteQueue) add(n lockNote) {
	q.mu.Lock()
	if len(q.list) < maxLockNotes {
		q.list = append(q.list, n)
	} else {
		q.lost++
	}
	q.mu.Unlock()
	select {
	case q.more <- struct{}{}:
	default:
	}
}

// take returns the queued local notes at shutdown. It drops the news, which no longer have listeners.
func (q *noteQueue) take() (list []replica.LockNote) {
	for _, n := range q.next() {
		if n.news == nil {
			list = append(list, n.LockNote)
		}
	}
	return list
}

// waits reports whether any note is queued or being processed.
func (q *noteQueue) waits() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.busy || len(q.list) > 0
}

// next returns the queued notes, followed by a count of those that were dropped. Calling it means that the previous
// result has been processed.
func (q *noteQueue) next() []lockNote {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := q.list
	if q.lost > 0 {
		lost := audit.Record{Kind: audit.Lost, Count: q.lost, Cause: "locks changed too fast to be recorded"}
		list = append(list, lockNote{Record: lost})
	}
	q.list, q.lost, q.busy = nil, 0, len(list) > 0
	return list
}

// forwardNotes passes lock events to the replica until ctx ends.
func (n *Notes) forwardNotes(ctx context.Context) {
	t := lockReporter{self: n.replica.Node()}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.own.more:
		case <-timer.C:
		}
		now := time.Now()
		var out []replica.LockNote
		for _, note := range n.own.next() {
			switch {
			case note.news != nil:
				out = append(out, t.heard(*note.news, note.Time)...)
			case note.Kind == audit.Lost:
				out = append(out, note.LockNote)
			default:
				out = append(out, t.noted(note, n.replica.Listened(), now))
			}
		}
		late, next := t.overdue(now, n.news.waits())
		n.replica.NoteLocks(append(out, late...))
		if !next.IsZero() {
			timer.Reset(time.Until(next))
		}
	}
}

// Note queues an event of one of this node's locks.
func (n *Notes) Note(what lockservice.LockEvent) {
	rec := lockRecord(what.Scopes, what.Mode, what.Token)
	switch {
	case what.What == lockservice.NoteGranted:
		rec.Kind, rec.Cause = audit.Granted, lockReason(what.Owner, what.Why)
	case what.What == lockservice.NoteRecalled:
		rec = lockRecord(what.Given, what.Mode, what.Token)
		rec.Kind = audit.Recalled
	case what.Cause == locking.Forced:
		rec.Kind, rec.Cause = audit.Forced, what.By
	case what.Cause == locking.Expired:
		rec.Kind = audit.Expired
	case what.Cause == locking.Closed:
		rec.Kind, rec.Cause = audit.Released, "the daemon is stopping"
	default:
		rec.Kind = audit.Released
	}
	n.own.add(lockNote{
		Record: rec, Delegated: what.Delegation, lockEvent: lockEvent{what.Request, what.What == lockservice.NoteEnded},
		last: what.What == lockservice.NoteEnded && what.Cause == locking.Closed,
	})
}

// noteForced records that this node has forcibly released another node's lock.
func (n *Notes) noteForced(c *locking.Claim, why string) {
	rec := lockRecord(c.Scopes, c.Mode, c.Token)
	rec.Kind, rec.Cause = audit.Forced, why
	rec.Author, rec.Peer = merkle.NodeID(c.Session.Node), n.replica.Node()
	n.own.add(lockNote{Record: rec, lockEvent: lockEvent{c.Request, true}})
}

// lockRecord returns the audit record of a lock on scopes. For several scopes, it gives their common directory and
// their number.
func lockRecord(scopes []locking.Scope, mode locking.Mode, token locking.Token) audit.Record {
	rec := audit.Record{Mode: uint8(mode), Token: merkle.Token(token)}
	if len(scopes) == 0 {
		return rec
	}
	switch first := scopes[0]; {
	case first.Kind == locking.Name:
		rec.Name = first.Path
	case len(scopes) > 1:
		rec.Path, rec.Count = around(scopes), uint64(len(scopes))
	case first.Kind == locking.Tree:
		rec.Path, rec.What = first.Path, merkle.Dir
	default:
		rec.Path = first.Path
	}
	return rec
}

// around returns the deepest directory that contains all scopes.
func around(scopes []locking.Scope) string {
	dir := path.Dir(scopes[0].Path)
	for _, s := range scopes {
		for dir != "." && !strings.HasPrefix(s.Path, dir+"/") {
			dir = path.Dir(dir)
		}
	}
	if dir == "." {
		return ""
	}
	return dir
}

// lockReason formats a lock's owner and purpose for display.
func lockReason(owner, why string) string {
	_, who := locking.UnstampOwner(owner)
	if who != "" && why != "" {
		return who + ": " + why
	}
	return who + why
}
