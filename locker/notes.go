package locker

import (
	"context"
	"path"
	"strings"
	"sync"
	"time"

	"resonate/audit"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/replica"
)

// Notes hands what became of locks to the replica's audit and events. It is safe for concurrent use.
type Notes struct {
	replica *replica.Replica
	own     noteQueue // notes of this node's locks, and the news that are ready to be told
	news    noteQueue // news of all locks, which wait for what was changed under them
}

// NewNotes returns the notes of one node. They wait until Run is called.
func NewNotes(r *replica.Replica) *Notes {
	n := &Notes{replica: r}
	n.own.more, n.news.more = make(chan struct{}, 1), make(chan struct{}, 1)
	return n
}

// Run hands notes and news on until ctx ends.
func (n *Notes) Run(ctx context.Context) error {
	var relay sync.WaitGroup
	relay.Go(func() { n.handNewsOn(ctx) })
	n.handNotesOn(ctx)
	relay.Wait()
	return nil
}

// Flush hands on the notes that still wait when the node ends.
func (n *Notes) Flush() { n.replica.NoteLocks(n.own.take()) }

// A noteQueue holds notes, so that the desk does not wait for the replica.
type noteQueue struct {
	mu   sync.Mutex
	list []lockNote
	lost uint64
	more chan struct{} // holds a token when there is something
	busy bool          // with what next returned last
}

// A lockNote is what became of a lock of this node, or news of those of all.
type lockNote struct {
	replica.LockNote
	lockEvent
	last bool        // the node ends: no news are to be waited for
	news *desk.Heard // in place of all else but the time
}

// maxLockNotes bounds how many wait.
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

// take returns what waits as the node ends, when no news are listened to any more.
func (q *noteQueue) take() (list []replica.LockNote) {
	for _, n := range q.next() {
		if n.news == nil {
			list = append(list, n.LockNote)
		}
	}
	return list
}

// waits tells whether there is something that is not dealt with yet.
func (q *noteQueue) waits() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.busy || len(q.list) > 0
}

// next returns what waits, and how much was lost after it. Who calls it has dealt with what it returned before.
func (q *noteQueue) next() []lockNote {
	q.mu.Lock()
	defer q.mu.Unlock()
	list := q.list
	if q.lost > 0 {
		lost := audit.Record{Kind: audit.Lost, Count: q.lost, Cause: "locks changed faster than that was noted"}
		list = append(list, lockNote{LockNote: replica.LockNote{Record: lost}})
	}
	q.list, q.lost, q.busy = nil, 0, len(list) > 0
	return list
}

// handNotesOn hands on what became of locks until ctx ends.
func (n *Notes) handNotesOn(ctx context.Context) {
	t := lockTeller{self: n.replica.Node(), name: n.replica.Name()}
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

// Note takes in what became of a lock of this node.
func (n *Notes) Note(what desk.Note) {
	rec := lockRecord(what.Scopes, what.Mode, what.Token)
	switch {
	case what.What == desk.NoteGranted:
		rec.Kind, rec.Cause = audit.Granted, lockReason(what.Owner, what.Why)
	case what.What == desk.NoteRecalled:
		rec = lockRecord(what.Given, what.Mode, what.Token)
		rec.Kind = audit.Recalled
	case what.Cause == locking.Forced:
		rec.Kind, rec.Cause = audit.Forced, what.By
	case what.Cause == locking.Expired:
		rec.Kind = audit.Expired
	case what.Cause == locking.Closed:
		rec.Kind, rec.Cause = audit.Released, "the daemon ends"
	default:
		rec.Kind = audit.Released
	}
	n.own.add(lockNote{
		LockNote: replica.LockNote{Record: rec, Delegated: what.Delegation}, lockEvent: lockEvent{what.Request, what.What == desk.NoteEnded},
		last: what.What == desk.NoteEnded && what.Cause == locking.Closed,
	})
}

// noteForced notes that this node has ended a lock of another one.
func (n *Notes) noteForced(c *locking.Claim, why string) {
	rec := lockRecord(c.Scopes, c.Mode, c.Token)
	rec.Kind, rec.Cause = audit.Forced, why
	rec.Author, rec.Peer = merkle.NodeID(c.Session.Node), n.replica.Node()
	n.own.add(lockNote{LockNote: replica.LockNote{Record: rec}, lockEvent: lockEvent{c.Request, true}})
}

// lockRecord returns a record of a lock on scopes: of several, it names the directory around all, and how many they
// are.
func lockRecord(scopes []locking.Scope, mode locking.Mode, token locking.Token) audit.Record {
	rec := audit.Record{Mode: uint8(mode), Token: merkle.Token(token)}
	if len(scopes) == 0 {
		return rec
	}
	first := scopes[0]
	switch {
	case first.Kind == locking.Name:
		rec.Name = first.Path
		return rec
	case len(scopes) == 1:
		rec.Path = first.Path
	default:
		rec.Path, rec.Count = around(scopes), uint64(len(scopes))
	}
	if first.Kind == locking.Tree && len(scopes) == 1 {
		rec.What = merkle.Dir
	}
	return rec
}

// around returns the deepest directory that all scopes lie in.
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

// lockReason says for people who holds a lock and what for.
func lockReason(owner, why string) string {
	_, who := unstamped(owner)
	if who != "" && why != "" {
		return who + ": " + why
	}
	return who + why
}
