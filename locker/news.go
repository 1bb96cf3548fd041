package locker

import (
	"strings"
	"time"

	"resonate/audit"
	"resonate/locking"
	"resonate/locking/desk"
	"resonate/merkle"
	"resonate/replica"
)

// What becomes of a lock of this node is known here twice: by the node's own notes, which are for its audit, and by the
// news of all nodes' locks, which have one order everywhere and are for who listens. The news tell it, then; a note
// does where no news come, as when the node is cut off.

// lockEvent is what is told once by a note and once by news: that a lock is granted, or that it is over.
type lockEvent struct {
	lock locking.RequestID
	over bool // else it is granted
}

// lockTeller has everything be told once. One goroutine uses it.
type lockTeller struct {
	self    merkle.NodeID
	name    string
	told    map[lockEvent]bool // true: because of a note, and its news are to come; false: the other way round
	waiting []waitingNote      // that no news have told yet, the first first
}

// waitingNote is a note that is told then, if no news have done so.
type waitingNote struct {
	replica.LockNote
	lockEvent
	last bool // the node ends: no news are waited for
	due  time.Time
}

const (
	newsPatience = 10 * time.Second
	maxTold      = 4096
)

// noted takes in a note of this node's, and returns what follows.
func (t *lockTeller) noted(n lockNote, listened bool, now time.Time) replica.LockNote {
	if n.Delegated || !listened {
		return n.LockNote
	}
	if byNote, told := t.told[n.lockEvent]; told && !byNote {
		delete(t.told, n.lockEvent)
	} else {
		w := waitingNote{n.LockNote, n.lockEvent, n.last, now.Add(newsPatience)}
		if n.last {
			w.due = now
		}
		w.Only, w.Time = replica.ToListeners, now
		t.waiting = append(t.waiting, w)
	}
	n.Only = replica.ToAudit
	return n.LockNote
}

// overdue returns notes that are to be told now, and when to look again; zero: there is no need. While news are held
// back, so are the notes.
func (t *lockTeller) overdue(now time.Time, held bool) (out []replica.LockNote, next time.Time) {
	if held && len(t.waiting) > 0 && !t.waiting[0].last {
		return nil, now.Add(newsPatience / 10)
	}
	for len(t.waiting) > 0 && !t.waiting[0].due.After(now) {
		out = append(out, t.waiting[0].LockNote)
		t.tell(t.waiting[0].lockEvent, true)
		t.waiting = t.waiting[1:]
	}
	if len(t.waiting) > 0 {
		next = t.waiting[0].due
	}
	return out, next
}

func (t *lockTeller) tell(what lockEvent, byNote bool) {
	if t.told == nil || len(t.told) == maxTold {
		t.told = make(map[lockEvent]bool)
	}
	t.told[what] = byNote
}

// heard takes in news, and returns what is to be told of them.
func (t *lockTeller) heard(h desk.Heard, now time.Time) (out []replica.LockNote) {
	if h.Gap {
		missed := audit.Record{
			Kind: audit.Missed, Count: uint64(len(h.News)),
			Cause: "what became of locks meanwhile is not known here: those that are held now follow",
		}
		out = append(out, replica.LockNote{Record: missed, Only: replica.ToListeners, Since: h.Last})
	}
	for _, n := range h.News {
		what := lockEvent{n.Claim.Request, n.Over}
		byNote, told := t.told[what]
		if delete(t.told, what); told && byNote && !h.Gap {
			continue
		}
		rec := t.recordOf(&n)
		if t.notedHere(&n, rec) && !t.settle(what) && !byNote {
			t.tell(what, false)
		}
		if h.Gap {
			rec.Kind = audit.Held
		}
		rec.Time = now.Add(-n.Ago)
		out = append(out, replica.LockNote{Record: rec, Only: replica.ToListeners})
	}
	return out
}

// notedHere tells whether this node notes itself what news tell: of its own locks, and of those that it ends by force.
func (t *lockTeller) notedHere(n *locking.News, rec audit.Record) bool {
	return merkle.NodeID(n.Claim.Session.Node) == t.self || rec.Peer == t.self
}

// settle drops a note that has waited for news, and tells whether there was one.
func (t *lockTeller) settle(what lockEvent) bool {
	for i, w := range t.waiting {
		if w.lockEvent == what {
			t.waiting = append(t.waiting[:i:i], t.waiting[i+1:]...)
			return true
		}
	}
	return false
}

// recordOf returns news as a record.
func (t *lockTeller) recordOf(n *locking.News) audit.Record {
	rec := lockRecord(n.Claim.Scopes, n.Claim.Mode, n.Claim.Token)
	rec.Author = merkle.NodeID(n.Claim.Session.Node)
	switch {
	case !n.Over:
		rec.Kind, rec.Cause = audit.Granted, lockReason(n.Claim.Owner, n.Claim.Why)
	case n.Cause == locking.Forced:
		rec.Kind, rec.Cause = audit.Forced, n.By
		if why, here := strings.CutPrefix(n.By, t.name+": "); here && rec.Author != t.self {
			rec.Peer, rec.Cause = t.self, why
		}
	case n.Cause == locking.Expired, n.Cause == locking.Closed:
		rec.Kind = audit.Expired
	default:
		rec.Kind = audit.Released
	}
	return rec
}
