package moves

import (
	"errors"
	"slices"
	"time"

	"resonate/internal/engine/disk/inuse"
	"resonate/internal/engine/peers/session"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

const (
	// maxWait is how long a note waits for other work at its names. That work may in turn wait for the note.
	maxWait = 10 * time.Second
	// saveTime is how long an edit waits before it follows. An editor that saves by way of a backup name
	// withdraws the note meanwhile.
	saveTime = 500 * time.Millisecond
	// giveWayTime is how long a node waits for the author of a competing move to give way. Following that move costs no
	// message, but versions that many nodes make for themselves have to be joined.
	giveWayTime = saveTime + 300*time.Millisecond
)

// A queued note is one that is not in the tree yet.
type queued struct {
	Move
	senders []sender

	carried merkle.Vector // a peer has taken the changes up to here to the new name

	arrived, tried time.Time // tried: for the first time
	retry          time.Time
	waitsFor       obstacle
	parentsQueued  bool // its parents are queued
	successor      successorWait
	complete       bool // it was followed, and the tree has all that it has moved
}

// A sender is a peer that waits for the answer to its announcement of a note, or to its message.
type sender struct {
	peer      *session.Peer
	seq       uint64
	ofMessage bool
}

// announcers returns the peers that have announced the note.
func (q *queued) announcers() (peers []*session.Peer) {
	for _, s := range q.senders {
		if !s.ofMessage {
			peers = append(peers, s.peer)
		}
	}
	return peers
}

// An obstacle is what a note waits for.
type obstacle uint8

const (
	noObstacle obstacle = iota
	forTimer
	forNote // only its message has come
	forSuccessor
	forLocalChanges
	forProgram // and that is reported
)

// Announced takes a note that a peer has announced in a.
func (k *Manager) Announced(p *session.Peer, a *syncproto.Announcement, n *reconcile.MoveNote) error {
	if err := errors.Join(folder.Allowed(n.From), folder.Allowed(n.To)); err != nil {
		return err
	}
	p.NoteVersion(n.Path, n.Entry)
	p.NoteAnswered(n.Path)
	p.HasNote(n.Path)
	q := k.queue[n.Path]
	if (q == nil || q.IsMessage()) && k.isUnheard(n) {
		k.Host.Heard(n)
	}
	switch {
	case q == nil:
		q = &queued{MoveNote: n, Noted: true, arrived: time.Now()}
	case q.IsMessage():
		*q = queued{MoveNote: n, Noted: true, Succeeded: q.Succeeded, arrived: time.Now(), senders: q.senders}
	case n.Withdrawn() && q.Succeeded:
		q.successor.withdrawal, q.senders = n, append(q.senders, sender{peer: p, seq: a.Seq})
		return nil
	case n.Withdrawn(), isReused(n):
		q.MoveNote = n
	}
	q.senders = append(q.senders, sender{peer: p, seq: a.Seq})
	if a.Vacated {
		q.carried = q.carried.Join(p.Seen)
	}
	if k.mayNeedFollowing(n) {
		k.enqueue(q)
	} else {
		k.finish(q)
	}
	return nil
}

// mayNeedFollowing reports whether a note may have to be followed. It is not if the live message has come first.
func (k *Manager) mayNeedFollowing(n *reconcile.MoveNote) bool {
	tree := &k.Catalog.Tree
	return n.Kind == reconcile.Whole && !n.Withdrawn() && tree.Get(n.Path) == nil && !k.Catalog.Expired(n.Entry) && !n.SeenBy(tree.Get(n.From))
}

// isUnheard reports whether a note tells of a rename of what this node has, or has had, under the old name.
func (k *Manager) isUnheard(n *reconcile.MoveNote) bool {
	source := k.Catalog.Tree.Get(n.From)
	known := k.Notes.Get(n.Path) != nil || n.In(k.Catalog.Seen()) || source.Live() && n.SeenBy(source)
	return !known && n.Kind != reconcile.KeptBoth
}

// Closed drops what only a session that has ended has announced. The next session brings it again.
func (k *Manager) Closed(p *session.Peer) {
	k.untried = slices.DeleteFunc(k.untried, func(m message) bool { return m.from == p })
	for _, q := range k.queue {
		q.senders = slices.DeleteFunc(q.senders, func(s sender) bool { return s.peer == p })
		if len(q.senders) > 0 {
			continue
		}
		if k.unqueue(q); q.Succeeded { // what was fetched of the successor must not be mixed into the old directory
			k.Host.Drop(q.From)
		}
	}
}

func (k *Manager) enqueue(q *queued) {
	k.queue[q.Path] = q
	k.Due.Put(q.MoveNote)
}

func (k *Manager) unqueue(q *queued) {
	delete(k.queue, q.Path)
	k.Due.Remove(q.Path)
	k.Host.Resume(q.From)
	k.Sessions.CompareAfterNote()
}

// finish puts a note that was dealt with into the tree, and answers its senders.
func (k *Manager) finish(q *queued) {
	k.unqueue(q)
	if !q.IsMessage() {
		k.Add(q.MoveNote, q.announcers()...)
	}
	if q.complete && q.Noted {
		k.complete.add(q.By, k.Catalog.Seen())
	}
	for _, s := range q.senders {
		if s.ofMessage && !q.complete {
			k.Sessions.Send(s.peer, &syncproto.Expand{Seq: s.seq})
		} else {
			s.peer.Ack(s.seq)
		}
	}
}

// ApplyQueued carries out the queued notes in their order. One that waits delays the later ones of the same names.
func (k *Manager) ApplyQueued(now time.Time) {
	k.withdrawCopiedBack()
	if len(k.queue) > 0 && k.Host.KnowsFolder() {
		due, blocked := k.Due.Sorted(), make(names)
		durable := make(map[string]bool)
		for i, n := range due {
			q := k.queue[n.Path]
			prepared := func() bool { return k.prepare(due[i:], durable, now) }
			if behind := max(blocked.at(n.From), blocked.at(n.To)); behind != noObstacle {
				q.waitsFor = behind
			} else {
				q.waitsFor = k.try(q, prepared, now)
			}
			if q.waitsFor == noObstacle {
				k.finish(q)
				k.retireCarried() // before the next note has the state logged
			} else {
				blocked.add(n.From, q.waitsFor)
				blocked.add(n.To, q.waitsFor)
			}
		}
	}
	k.retireCarried()
	k.endMessages(now)
}

// prepare reports whether the intent of the first of some notes is durable. The next ones share its flush, up to one
// that depends on another: recovery needs those in their order. durable has the answers so far, by the notes' paths.
func (k *Manager) prepare(due []*reconcile.MoveNote, durable map[string]bool, now time.Time) bool {
	if is, known := durable[due[0].Path]; known {
		return is
	}
	var likely []*reconcile.MoveNote
	used := make(names)
	for _, n := range due {
		if max(used.at(n.From), used.at(n.To)) != noObstacle {
			break
		}
		used.add(n.From, forTimer)
		used.add(n.To, forTimer)
		durable[n.Path] = false
		if q := k.queue[n.Path]; q != nil && k.isLikelyReady(q, now) {
			likely = append(likely, n)
		}
	}
	if len(likely) > 1 && k.Host.Prepare(likely) == nil {
		for _, n := range likely {
			durable[n.Path] = true
		}
	}
	return durable[due[0].Path]
}

// isLikelyReady reports whether a note will probably be followed in this turn.
func (k *Manager) isLikelyReady(q *queued, now time.Time) bool {
	ready := !now.Before(q.retry) && q.waitsFor != forProgram && !q.Succeeded
	return ready && k.Catalog.Tree.Get(q.From).Live() && (!q.IsMessage() || k.fitsMessage(q))
}

// try carries out a note, or returns what it has to wait for.
func (k *Manager) try(q *queued, prepared func() bool, now time.Time) obstacle {
	if q.IsMessage() {
		return k.tryMessage(q, prepared)
	}
	if now.Before(q.retry) {
		k.Loop.WakeIn(q.retry.Sub(now))
		return q.waitsFor
	}
	if now.Before(k.unnoted.until) && k.unnoted.precedes(q.MoveNote) {
		k.Loop.WakeIn(k.unnoted.until.Sub(now))
		return forTimer
	}
	if k.awaitsSuccessor(q) {
		return forSuccessor
	}
	if n := q.successor.withdrawal; n != nil {
		q.MoveNote = n
		return noObstacle
	}
	if q.tried.IsZero() {
		q.tried = now
	}
	left := maxWait - now.Sub(q.tried)
	if left > 0 && k.Host.Delays(q.Move) {
		k.Loop.WakeIn(left)
		return forLocalChanges
	}
	plan := reconcile.Follow(q.MoveNote, k.follower())
	givesWay := plan.Verdict == reconcile.GiveWay
	switch saved, due := q.arrived.Add(saveTime), q.arrived.Add(giveWayTime); {
	case plan.Loses, givesWay && k.isMovedAgain(q):
		k.Log.Debug("a later move decides the name", "from", q.From, "to", q.To)
		k.Host.Drop(q.To)
		return noObstacle
	case plan.Verdict == reconcile.MergeInParts:
		k.inParts(q, plan.Cause)
		return noObstacle
	case givesWay && k.hasPeerGivenWay(q, plan):
		return noObstacle
	case givesWay && left > 0 && k.Host.Delays(q.from(plan.From)):
		k.Loop.WakeIn(left)
		return forLocalChanges
	case givesWay && now.Before(due) && k.Sessions.Peers()[plan.First] != nil:
		k.Loop.WakeIn(due.Sub(now))
		return forTimer
	case len(plan.Parents) > 0 && !q.parentsQueued:
		for _, dir := range plan.Parents {
			k.Host.MakeParent(dir, q.senders[0].peer)
		}
		q.parentsQueued = true
		return k.retryAt(q, now, now)
	case now.Before(saved) && k.mayBeMidSave(q, plan):
		return k.retryAt(q, saved, now)
	}
	err := k.follow(q, plan, prepared())
	switch {
	case errors.Is(err, safefs.ErrInUse):
		return k.awaitProgram(q, plan, err, now)
	case err != nil:
		k.inParts(q, err.Error())
	}
	return noObstacle
}

// isMovedAgain reports whether a later queued note moves the target of q. Giving way to that one saves a move.
func (k *Manager) isMovedAgain(q *queued) bool {
	return slices.ContainsFunc(k.Due.From(q.To), func(n *reconcile.MoveNote) bool { return !n.Exact && reconcile.CompareNotes(q.MoveNote, n) < 0 })
}

// hasPeerGivenWay reports whether another queued note does what a plan to give way would do.
func (k *Manager) hasPeerGivenWay(q *queued, plan reconcile.MovePlan) bool {
	return slices.ContainsFunc(k.Due.From(plan.From), func(n *reconcile.MoveNote) bool {
		return n.Path != q.Path && n.To == q.To && n.Entry != nil && reconcile.Follow(n, k.follower()).Verdict == reconcile.Rename
	})
}

// from returns the move as if it had another source.
func (m Move) from(source string) Move {
	n := *m.MoveNote
	n.From, m.MoveNote = source, &n
	return m
}

// follow carries out a plan.
func (k *Manager) follow(q *queued, plan reconcile.MovePlan, prepared bool) error {
	changes, err := k.Host.Rename(q.Move, plan, prepared, q.senders[0].peer)
	if err != nil {
		return err
	}
	q.complete = plan.Complete
	if !q.IsMessage() {
		k.Add(q.MoveNote, q.announcers()...)
		k.publishCarried(q.MoveNote, q.carried, changes)
	}
	k.Log.Debug("followed a move", "from", plan.From, "to", q.To)
	return nil
}

// mayBeMidSave reports whether a plan takes work of this node along that should stay if the note is withdrawn in a
// moment. That is rare for a directory, so it counts only if the mover is connected.
func (k *Manager) mayBeMidSave(q *queued, plan reconcile.MovePlan) bool {
	if !plan.Changed && plan.Verdict != reconcile.GiveWay {
		return false
	}
	return !k.Catalog.Tree.Get(plan.From).IsDir() || slices.ContainsFunc(q.senders, func(s sender) bool { return s.ofMessage })
}

func (k *Manager) inParts(q *queued, cause string) {
	if cause != "" {
		k.Log.Debug("a move is applied in parts", "from", q.From, "to", q.To, "cause", cause)
	}
}

func (k *Manager) retryAt(q *queued, at, now time.Time) obstacle {
	q.retry = at
	k.Loop.WakeIn(at.Sub(now))
	return forTimer
}

// awaitProgram makes a note wait, however long, for the program that keeps its source from being renamed.
func (k *Manager) awaitProgram(q *queued, plan reconcile.MovePlan, err error, now time.Time) obstacle {
	why := inuse.ReasonOf(err, plan.From)
	why.NewName = q.To
	k.retryAt(q, k.Waits.Note(q.From, q.Entry.Version.Vector, why, now), now)
	if _, reported := k.Waits.Reported(q.From); reported {
		return forProgram
	}
	return forTimer
}

// names has the names of the notes that wait. A directory that leads to one is listed with a slash at its end.
type names map[string]obstacle

func (s names) add(name string, o obstacle) {
	s[name] = o
	for dir, _ := merkle.SplitPath(name); dir != ""; dir, _ = merkle.SplitPath(dir) {
		s[dir+"/"] = max(s[dir+"/"], o)
	}
}

// at returns the worst obstacle at, above or below a name.
func (s names) at(name string) obstacle {
	o := s[name+"/"]
	for ; name != ""; name, _ = merkle.SplitPath(name) {
		o = max(o, s[name])
	}
	return o
}

// Awaited returns the source of the queued move for which a peer's version e of path has to wait, or "". stalled says
// that the move waits for a program.
func (k *Manager) Awaited(path string, e *merkle.Entry) (source string, stalled bool) {
	if len(k.queue) == 0 {
		return "", false
	}
	for n := range k.Due.ToAbove(path) {
		return n.From, k.queue[n.Path].waitsFor == forProgram
	}
	for n := range k.Due.FromAbove(path) {
		if n.SeenBy(e) {
			return n.From, k.queue[n.Path].waitsFor == forProgram
		}
	}
	return "", false
}

// Work returns the kinds of work that are left of the moves whose names covers matches. With nil, all count.
func (k *Manager) Work(covers func(string) bool) (w reconcile.Work) {
	for _, q := range k.queue {
		switch {
		case covers != nil && !covers(q.From) && !covers(q.To):
		case q.waitsFor == forProgram:
			w |= reconcile.Stalled
		default:
			return w | reconcile.Receiving | reconcile.Expected
		}
	}
	return w
}

// AwaitsChanges reports whether a note waits for local changes.
func (k *Manager) AwaitsChanges() bool {
	for _, q := range k.queue {
		if q.waitsFor == forLocalChanges {
			return true
		}
	}
	return false
}

// Receiving reports whether a note of a peer is queued.
func (k *Manager) Receiving(p *session.Peer) bool {
	for _, q := range k.queue {
		if slices.ContainsFunc(q.senders, func(s sender) bool { return s.peer == p }) {
			return true
		}
	}
	return false
}
