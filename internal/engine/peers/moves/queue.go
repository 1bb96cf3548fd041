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

// This file has the queue of the peers' notes. ApplyQueued tries them in each turn, and try has the steps of one note.
// The package comment lists the states.

const (
	// maxWait is how long a note waits for other work at its names. The timeout breaks a deadlock, because that work
	// may in turn wait for the note.
	maxWait = 10 * time.Second
	// saveTime is how long a peer's rename waits before it takes a local edit along to the new name. Some editors save
	// by renaming the file to a backup name and writing a new one. That withdraws the rename's note within this time,
	// and the edit must not end up in the backup.
	saveTime = 500 * time.Millisecond
	// giveWayTime applies when two nodes have moved the same source to different names. It is how long a node waits for
	// the author of the losing move to rename its target to the winning name, before it does that itself. Repeating the
	// author's rename costs no message. If many nodes each made their own, all their versions would have to be joined.
	giveWayTime = saveTime + 300*time.Millisecond
)

// A queued is a peer's move that is not finished yet.
type queued struct {
	Move
	senders []sender

	// carried covers the changes that the move's author had not seen, and that a peer has already taken along to the
	// new name.
	carried merkle.Vector

	arrived, tried time.Time // tried is the time of the first try, from which maxWait counts
	retry          time.Time
	waitsFor       obstacle
	parentsQueued  bool // the missing directories above the target have been queued
	successor      successorWait
	complete       bool // it was followed, and the tree has all that it has moved
}

// A sender is a peer that waits for an answer, either to its announcement of a note or to its Move message.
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
	forNote // only the message has arrived
	forSuccessor
	forLocalChanges
	forProgram // a program has the source open, and status reports that
)

// Announced handles the note n, which the peer p has announced in a. It queues the note if it may have to be followed,
// and otherwise puts it into the tree at once.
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

// mayNeedFollowing reports whether this node may still have to repeat the rename n: it is the move of a whole entry, is
// neither withdrawn nor expired, and was not made here yet. It was made here if, for example, its Move message came
// first.
func (k *Manager) mayNeedFollowing(n *reconcile.MoveNote) bool {
	tree := &k.Catalog.Tree
	return n.Kind == reconcile.Whole && !n.Withdrawn() && tree.Get(n.Path) == nil && !k.Catalog.Expired(n.Entry) && !n.SeenBy(tree.Get(n.From))
}

// isUnheard reports whether n records a rename that this node has not heard of before, so that Host.Heard must be
// called.
func (k *Manager) isUnheard(n *reconcile.MoveNote) bool {
	source := k.Catalog.Tree.Get(n.From)
	known := k.Notes.Get(n.Path) != nil || n.In(k.Catalog.Seen()) || source.Live() && n.SeenBy(source)
	return !known && n.Kind != reconcile.KeptBoth
}

// Closed drops the queued moves that only p has sent, after its session has ended. The next session brings them again.
func (k *Manager) Closed(p *session.Peer) {
	k.untried = slices.DeleteFunc(k.untried, func(m message) bool { return m.from == p })
	for _, q := range k.queue {
		q.senders = slices.DeleteFunc(q.senders, func(s sender) bool { return s.peer == p })
		if len(q.senders) > 0 {
			continue
		}
		// The versions of the successor that were fetched must not be applied into the old directory, which stays.
		if k.unqueue(q); q.Succeeded {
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

// finish removes q from the queue, puts its note into the tree, and answers its senders. The sender of a message is
// asked for the single entries, unless following the move has brought all of them.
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

// ApplyQueued tries the queued moves in their order. A move that has to wait also delays the later ones whose names
// overlap with its own.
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
				// The rename may have taken this node's own changes along. Publish the tombstones at their old names
				// now, because following the next note logs this node's state.
				k.retireCarried()
			} else {
				blocked.add(n.From, q.waitsFor)
				blocked.add(n.To, q.waitsFor)
			}
		}
	}
	k.retireCarried()
	k.endMessages(now)
}

// prepare reports whether the intent of due[0] is durable ahead of its rename. To save flushes, it logs the intents of
// the following notes with it, in one flush. It stops at the first note whose names overlap with an earlier one,
// because recovery needs those in their order. A single note is left to its own rename. durable caches the results by
// the paths of the notes.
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

// isLikelyReady reports whether the queued rename will probably be repeated here in this turn.
func (k *Manager) isLikelyReady(q *queued, now time.Time) bool {
	ready := !now.Before(q.retry) && q.waitsFor != forProgram && !q.Succeeded
	return ready && k.Catalog.Tree.Get(q.From).Live() && (!q.IsMessage() || k.fitsMessage(q))
}

// try advances one queued move of a peer. It returns what the move waits for, or noObstacle if it is decided, whether
// or not the rename was repeated here.
func (k *Manager) try(q *queued, prepared func() bool, now time.Time) obstacle {
	if q.IsMessage() {
		return k.tryMessage(q, prepared)
	}
	if now.Before(q.retry) {
		k.Loop.WakeIn(q.retry.Sub(now))
		return q.waitsFor
	}
	// This move may compete with one that was followed by its message. That cannot be judged before the other note
	// arrives.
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

// isMovedAgain reports whether a later queued note moves the target of q again. If q wins against a competing move,
// this node then saves a rename by going straight to that later name.
func (k *Manager) isMovedAgain(q *queued) bool {
	return slices.ContainsFunc(k.Due.From(q.To), func(n *reconcile.MoveNote) bool { return !n.Exact && reconcile.CompareNotes(q.MoveNote, n) < 0 })
}

// hasPeerGivenWay reports whether another queued note makes the very rename that plan would make, from the target of a
// losing move to that of q, which has won. A peer has then resolved the two moves already.
func (k *Manager) hasPeerGivenWay(q *queued, plan reconcile.MovePlan) bool {
	return slices.ContainsFunc(k.Due.From(plan.From), func(n *reconcile.MoveNote) bool {
		return n.Path != q.Path && n.To == q.To && n.Entry != nil && reconcile.Follow(n, k.follower()).Verdict == reconcile.Rename
	})
}

// from returns a copy of m with another source.
func (m Move) from(source string) Move {
	n := *m.MoveNote
	n.From, m.MoveNote = source, &n
	return m
}

// follow has the replica make the rename of a plan. If the move's note has arrived, it then puts the note into the
// tree, and publishes the changes that the rename has taken along.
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

// mayBeMidSave reports whether a peer's rename should wait for saveTime, because it may be the first half of an
// editor's save, and would take local work along to the backup name. That is rare for a directory, which therefore
// waits only if a Move message shows that the rename has just been made.
func (k *Manager) mayBeMidSave(q *queued, plan reconcile.MovePlan) bool {
	if !plan.Changed && plan.Verdict != reconcile.GiveWay {
		return false
	}
	return !k.Catalog.Tree.Get(plan.From).IsDir() || slices.ContainsFunc(q.senders, func(s sender) bool { return s.ofMessage })
}

// inParts logs why a peer's rename is not repeated here. Its two names are then merged entry by entry.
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

// awaitProgram makes a note wait, without a limit, for the program that keeps its source from being renamed.
func (k *Manager) awaitProgram(q *queued, plan reconcile.MovePlan, err error, now time.Time) obstacle {
	why := inuse.ReasonOf(err, plan.From)
	why.NewName = q.To
	k.retryAt(q, k.Waits.Note(q.From, q.Entry.Version.Vector, why, now), now)
	if _, reported := k.Waits.Reported(q.From); reported {
		return forProgram
	}
	return forTimer
}

// names maps the names of waiting moves to their obstacles. Each directory above one of those names is a key too, with
// a slash at its end.
type names map[string]obstacle

func (s names) add(name string, o obstacle) {
	s[name] = o
	for dir, _ := merkle.SplitPath(name); dir != ""; dir, _ = merkle.SplitPath(dir) {
		s[dir+"/"] = max(s[dir+"/"], o)
	}
}

// at returns the highest obstacle at, above or below a name.
func (s names) at(name string) obstacle {
	o := s[name+"/"]
	for ; name != ""; name, _ = merkle.SplitPath(name) {
		o = max(o, s[name])
	}
	return o
}

// Awaited returns the source of the queued move for which a peer's version e of path has to wait, or "". A version
// waits if it is at or below the target, or is at or below the source and has seen the move. stalled is true if the
// move waits for a program.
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

// Work returns the kinds of work that are left for the queued moves of which covers matches a name. If covers is nil,
// all moves count.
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
