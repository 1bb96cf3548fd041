package userlocks

import (
	"context"
	"strings"
	"time"

	"resonate/internal/engine/replica"
	"resonate/internal/folder/audit"
	"resonate/locking"
	"resonate/locking/lockservice"
	"resonate/merkle"
)

// This node learns of each event of its own locks twice: from its local notes, which feed the audit log, and from the
// cluster's news, which have the same order on all nodes and feed the listeners. Listeners normally get the news. They
// get the local note only if no news arrive, as when the node is disconnected.

// lockEvent identifies the grant or the end of a lock, which arrives once as a note and once as news.
type lockEvent struct {
	lock locking.RequestID
	over bool // false for a grant
}

// lockReporter merges notes and news, so that each event is reported once. Only one goroutine uses it.
type lockReporter struct {
	self     merkle.NodeID
	reported map[lockEvent]bool // true: reported from a note, news to come; false: the reverse
	waiting  []waitingNote      // notes whose news have not arrived yet, oldest first
}

// waitingNote is a note that is reported at due, unless its news arrive first.
type waitingNote struct {
	replica.LockNote
	lockEvent
	last bool // the node is stopping, so do not wait for news
	due  time.Time
}

const (
	newsTimeout = 10 * time.Second
	maxReported = 4096
)

// noted handles a local note, and returns what to report now.
func (t *lockReporter) noted(n lockNote, listened bool, now time.Time) replica.LockNote {
	if n.Delegated || !listened {
		return n.LockNote
	}
	if byNote, seen := t.reported[n.lockEvent]; seen && !byNote {
		delete(t.reported, n.lockEvent)
	} else {
		w := waitingNote{n.LockNote, n.lockEvent, n.last, now.Add(newsTimeout)}
		if n.last {
			w.due = now
		}
		w.Only, w.Time = replica.ToListeners, now
		t.waiting = append(t.waiting, w)
	}
	n.Only = replica.ToAudit
	return n.LockNote
}

// overdue returns the notes that are due, and when to call it again, or zero if there is no need. While news are held
// back, so are the notes.
func (t *lockReporter) overdue(now time.Time, held bool) (out []replica.LockNote, next time.Time) {
	if held && len(t.waiting) > 0 && !t.waiting[0].last {
		return nil, now.Add(newsTimeout / 10)
	}
	for len(t.waiting) > 0 && !t.waiting[0].due.After(now) {
		out = append(out, t.waiting[0].LockNote)
		t.markReported(t.waiting[0].lockEvent, true)
		t.waiting = t.waiting[1:]
	}
	if len(t.waiting) > 0 {
		next = t.waiting[0].due
	}
	return out, next
}

func (t *lockReporter) markReported(what lockEvent, byNote bool) {
	if t.reported == nil || len(t.reported) == maxReported {
		t.reported = make(map[lockEvent]bool)
	}
	t.reported[what] = byNote
}

// heard handles news, and returns what to report.
func (t *lockReporter) heard(h lockservice.EventBatch, now time.Time) (out []replica.LockNote) {
	if h.Gap {
		missed := audit.Record{
			Kind: audit.Missed, Count: uint64(len(h.News)),
			Cause: "missed lock events cannot be replayed: the locks that are held now follow",
		}
		out = append(out, replica.LockNote{Record: missed, Only: replica.ToListeners, Since: h.Last})
	}
	for _, n := range h.News {
		what := lockEvent{n.Claim.Request, n.Over}
		byNote, seen := t.reported[what]
		if delete(t.reported, what); seen && byNote && !h.Gap {
			continue
		}
		rec := t.recordOf(&n)
		if t.notedHere(&n, rec) && !t.settle(what) && !byNote {
			t.markReported(what, false)
		}
		if h.Gap {
			rec.Kind = audit.Held
		}
		rec.Time = now.Add(-n.Ago)
		out = append(out, replica.LockNote{Record: rec, Only: replica.ToListeners})
	}
	return out
}

// notedHere reports whether this node also has a local note for the news: for its own locks, and those that it forces.
func (t *lockReporter) notedHere(n *locking.LockEvent, rec audit.Record) bool {
	return merkle.NodeID(n.Claim.Session.Node) == t.self || rec.Peer == t.self
}

// settle drops the note that waits for an event's news, and reports whether there was one.
func (t *lockReporter) settle(what lockEvent) bool {
	for i, w := range t.waiting {
		if w.lockEvent == what {
			t.waiting = append(t.waiting[:i:i], t.waiting[i+1:]...)
			return true
		}
	}
	return false
}

// forcerTag is what a node that forces a lock puts between its label and the reason.
func forcerTag(node merkle.NodeID) string { return " (" + node.Short() + "): " }

// recordOf converts news to an audit record.
func (t *lockReporter) recordOf(n *locking.LockEvent) audit.Record {
	rec := lockRecord(n.Claim.Scopes, n.Claim.Mode, n.Claim.Token)
	rec.Author = merkle.NodeID(n.Claim.Session.Node)
	switch {
	case !n.Over:
		rec.Kind, rec.Cause = audit.Granted, lockReason(n.Claim.Owner, n.Claim.Why)
	case n.Cause == locking.Forced:
		rec.Kind, rec.Cause = audit.Forced, n.By
		if _, why, here := strings.Cut(n.By, forcerTag(t.self)); here && rec.Author != t.self {
			rec.Peer, rec.Cause = t.self, why
		}
	case n.Cause == locking.Expired, n.Cause == locking.Closed:
		rec.Kind = audit.Expired
	default:
		rec.Kind = audit.Released
	}
	return rec
}

// A lock's events and the changes made under it reach this node by different routes. Listeners should learn that a path
// is free only after its changes have arrived. So the events wait until the peers have announced everything, as the
// next holder of the lock would.

// changesTimeout is the longest that events wait for changes. Large files may arrive later.
const changesTimeout = 10 * time.Second

// Hear queues lock events of all nodes.
func (n *Notes) Hear(h lockservice.EventBatch) {
	note := lockNote{news: &h,
		Time: time.Now()}
	// The news may be for subscribers alone. Listeners cost more: each release has to wait for its changes.
	if !n.broadcast(note) || n.replica.Listened() {
		n.news.add(note)
	}
}

// forwardNews moves cluster events to the queue of notes once their changes have arrived, until ctx ends.
func (n *Notes) forwardNews(ctx context.Context) {
	for {
		list := n.news.next()
		if len(list) == 0 {
			select {
			case <-ctx.Done():
				return
			case <-n.news.more:
			}
			continue
		}
		if s, free := freed(list, locking.NodeID(n.replica.Node())); free {
			within, cancel := context.WithTimeout(ctx, changesTimeout)
			_ = n.replica.AwaitNewest(within, s, &locking.Grant{Unknown: true}) // on timeout, report them anyway
			cancel()
		}
		for _, note := range list {
			if note.news == nil { // a note about lost events, which the audit log does not need
				note.Only = replica.ToListeners
			}
			n.own.add(note)
		}
	}
}

// freed returns a scope that covers all paths unlocked by nodes other than self, and whether there are any.
func freed(list []lockNote, self locking.NodeID) (s locking.Scope, free bool) {
	for _, note := range list {
		if note.news == nil {
			continue
		}
		for _, one := range note.news.News {
			if !one.Over || one.Cause != locking.Released || one.Claim.Session.Node == self {
				continue
			}
			for _, c := range one.Claim.Scopes {
				switch {
				case c.Kind == locking.Name:
					continue
				case !free:
					s = c
				case !s.Covers(c):
					s = locking.Scope{Kind: locking.Tree, Path: around([]locking.Scope{s, c})}
				}
				free = true
			}
		}
	}
	return s, free
}
