package session

import (
	"math"
	"slices"
	"time"

	"resonate/merkle"
)

// This file decides what may be sent to a peer now, so that an edit never waits behind bulk work.
//
// Bulk work is announced in order, and no faster than the line carries it. The contents of new small files are sent
// with their announcements, which is the cheapest way. So the queue (announce.go) can be long. An urgent item gets
// through it in one of two ways:
//
//   - It overtakes the queue. An edit (editdetect.go) does so, with its content. A peer without a mount applies files
//     in any order anyway, and a mount keeps the order by means of notices (notices.go).
//   - The queue ahead of it is announced at once, without the contents for which the line has no room. The peer fetches
//     those. This happens if the queue has a move, a batch, or a change of which a mount has no advance notice, because
//     nothing may overtake these. It also happens for a deletion or a link, which the peer must get after the new
//     files, and for the answer to a barrier, which must follow the versions that the barrier asks for.

// Limits of the announcements that a peer has not acknowledged yet.
const (
	maxUnacked = 4096
	// maxUnackedRemote applies to a peer on another machine if no rate limit is set, and to any peer while something
	// urgent is queued. Announcements then need not wait for the contents that the peer fetches. The limit bounds the
	// peer's memory, at about a kilobyte for each announcement.
	maxUnackedRemote = 32768
)

// maxInline limits the bytes of small files in announcements that a peer has not acknowledged. It bounds the peer's
// memory. How many of them may wait for the line follows from its rate and round trip: see backlog.
const maxInline = 8 << 20

// The budget keeps the connection's buffers short. A round of announcements begins when fewer bytes than the budget
// wait for the line, and adds about one budget. While more bytes wait, the backlog is checked every budgetPoll.
const (
	budgetTime = 30 * time.Millisecond // the budget is what the line carries in this time
	minBudget  = 16 << 10
	maxBudget  = 512 << 10
	budgetPoll = 2 * time.Millisecond

	maxQueued = 1 << 20 // bytes in the queue to the peer above which not even urgent announcements are added
)

// Limits of the edits that get ahead of bulk work. Beyond them, an edit is sent like any other change.
const (
	maxQueuedEdits  = 32 // the newest are kept
	maxUnackedEdits = 256
	maxEditBytes    = 256 << 10       // the most unacknowledged bytes of their contents
	maxEditDebt     = time.Second / 2 // how far their contents may run ahead of a rate limit
)

// priorityState tracks the urgent items in the queue to a peer, and the items that prevent overtaking.
type priorityState struct {
	// edits has the queued paths that are a user's single edits and go ahead of bulk work, the newest last.
	edits   []queuedEdit
	urgent  int // queued items that somebody waits for, other than edits
	ordered int // queued operations and boundaries of batches, which no edit overtakes
	// lastFollower is the path of the last single deletion or link that is urgent, but must not overtake the new files
	// before it: see Work.FollowsNewFiles.
	lastFollower string
	unackedEdits int
	// editBytes is how many bytes of content were sent with the unacknowledged edits.
	editBytes int
	loadBytes int // the estimated size of the rounds that loadAndSend has yet to send
}

// count updates the counters for an item that enters the queue (by is 1) or leaves it (by is -1).
func (a *priorityState) count(o outgoing, by int) {
	if o.urgent {
		a.urgent += by
	}
	if o.op != nil || o.batch != nil {
		a.ordered += by
	}
}

// isEdit counts a change that is about to be announced, and reports whether it is a user's single edit, which is sent
// ahead of bulk work.
func (s *Manager) isEdit(path string, kind ChangeKind) bool {
	return len(s.peers)+len(s.guests.open) > 0 && s.recent.Note(path, kind, time.Now())
}

// A queuedEdit is a queued path that a user has changed on its own, and that is therefore sent ahead of bulk work.
type queuedEdit struct {
	path       string
	difference bool // if it becomes bulk work, its content is left out, and the peer fetches a difference
}

// noteEdit marks a queued path as a user's single edit, to be sent ahead of bulk work. If too many paths are marked,
// the oldest loses its mark.
func (a *outbox) noteEdit(e queuedEdit) {
	if a.takeEdit(e.path); len(a.edits) == maxQueuedEdits {
		if oldest := a.edits[0]; oldest.difference && a.IsQueued(oldest.path) {
			a.queued[oldest.path] = false
		}
		a.edits = a.edits[1:]
	}
	a.edits = append(a.edits, e)
}

// editAt returns the index of a path in edits, or -1.
func (a *priorityState) editAt(path string) int {
	return slices.IndexFunc(a.edits, func(e queuedEdit) bool { return e.path == path })
}

// takeEdit removes a path from those that are to be sent ahead of bulk work, and reports whether it was one of them.
func (a *priorityState) takeEdit(path string) bool {
	i := a.editAt(path)
	if i >= 0 {
		a.edits = slices.Delete(a.edits, i, i+1)
	}
	return i >= 0
}

// admitsEdits reports whether another edit may be sent ahead of bulk work, because fewer than maxUnackedEdits are
// unacknowledged.
func (a *priorityState) admitsEdits() bool { return a.unackedEdits < maxUnackedEdits }

// mayOvertake reports whether an item may be sent before the rest of the queue. Nothing overtakes an operation, a batch
// or a move note. A peer that wants advance notices for a mount must have one for each queued change, and bundled files
// have none.
func (p *Peer) mayOvertake() bool {
	allNoticed := !p.noticesDue && len(p.noticedQueue) >= len(p.queued) && len(p.withFiles) == 0
	return p.ordered == 0 && !p.inBatch && !p.IsQueued(p.lastNote) && (!p.wantsNotices || allNoticed)
}

// hasUrgent reports whether the queue has an urgent item that cannot overtake, so that all before it must be sent at
// once.
func (p *Peer) hasUrgent() bool {
	return p.urgent > 0 || p.IsQueued(p.lastFollower) || len(p.edits) > 0 && p.admitsEdits() && !p.mayOvertake()
}

// overtake sends the queued edits ahead of the rest of the queue, and reports whether it did. Queued parent directories
// are announced before an edit, and also stay queued for their other files.
func (s *Manager) overtake(p *Peer) (sent bool) {
	if len(p.edits) == 0 || !p.mayOvertake() || !p.admitsEdits() || p.loading >= maxLoading {
		return false
	}
	r := s.beginRound(p, 0)
	for _, edit := range slices.Clone(p.edits) {
		path := edit.path
		var above []string
		for dir, _ := merkle.SplitPath(path); dir != ""; dir, _ = merkle.SplitPath(dir) {
			if p.IsQueued(dir) {
				above = append(above, dir)
			}
		}
		for _, dir := range slices.Backward(above) {
			r.addPath(dir, false)
		}
		if r.addPath(path, p.queued[path]); !p.withFiles[path] {
			p.unqueueOne(path)
		}
	}
	r.send()
	return true
}

// unqueueOne removes the queued announcement of a path, which is probably near the end.
func (a *outbox) unqueueOne(path string) {
	for i, o := range slices.Backward(a.out) {
		if !o.isMessage() && o.path == path {
			a.out = slices.Delete(a.out, i, i+1)
			break
		}
	}
	delete(a.queued, path)
	a.noteDequeued(path)
}

// sendDelay returns how long the head of the queue has to wait, or 0. budget is how many bytes of file contents may go
// with the next announcements.
func (p *Peer) sendDelay(now time.Time) (wait time.Duration, budget int) {
	if head := p.out[0]; head.passed != nil || head.other != nil { // the peer does not acknowledge these
		return 0, 0
	}
	if wait := p.awaitAcks(now); wait > 0 {
		return wait, 0
	}
	backlog, budget := p.backlog()
	switch full := p.inlineFull(); {
	case !full && backlog < budget:
		return 0, budget
	case p.out[0].isMessage() || p.hasUrgent():
		return 0, 0
	case full:
		return AckTime, 0
	}
	return budgetPoll, 0
}

// stuckTime is how long a peer may acknowledge nothing before it counts as stuck, as when its disk is full, or the
// paths wait for a lock. This node then sends further announcements: other paths must not wait for those, and one of
// them may be the deletion that makes room.
const stuckTime = 500 * time.Millisecond

// awaitAcks returns 0 if the limit of unacknowledged announcements allows more, and otherwise how long to wait. It
// raises the limit for a stuck peer. Announcements in a batch do not count, because the peer acknowledges none of them
// before it has the whole batch.
func (p *Peer) awaitAcks(now time.Time) time.Duration {
	most := maxUnacked
	if p.hasUrgent() || !p.isLocal() && !p.isLimited() {
		most = maxUnackedRemote
	}
	if len(p.unacked) < most+p.batched+p.extraUnacked {
		return 0
	}
	last := p.lastSent
	if p.lastAck.After(last) {
		last = p.lastAck
	}
	if wait := stuckTime - now.Sub(last); wait > 0 {
		return wait
	}
	p.extraUnacked = len(p.unacked) - most - p.batched + maxUnacked
	return 0
}

// A meteredLink is a Link that reports how many bytes of its control stream wait for the line, and the line's rate in
// bytes per second.
type meteredLink interface {
	ControlBacklog() (bytes, rate int64)
}

// backlog returns how many bytes wait to be sent over the control stream. budget is the backlog from which bulk
// announcements wait, and also about how many bytes are added at a time. The link counts compressed bytes, which
// backlog converts to bytes before compression.
func (p *Peer) backlog() (bytes, budget int) {
	bytes, budget = p.conn.Queued()+p.loadBytes, maxBudget
	if link, ok := p.Link.(meteredLink); ok {
		waiting, rate := link.ControlBacklog()
		gain := p.conn.Gain()
		bytes += int(gain * float64(waiting))
		budget = int(min(gain*max(float64(rate)*budgetTime.Seconds(), minBudget), maxBudget))
	}
	return bytes, budget
}

// Congested reports whether so many bytes wait in the connection that nothing should be added.
func (p *Peer) Congested() bool { return p.conn.Queued() >= maxQueued }

// AckTime is how long a peer may acknowledge nothing and still count as keeping up.
const AckTime = 200 * time.Millisecond

// fullTime is how long a peer may take to make room for more small files. It syncs them to disk before it acknowledges
// any, which takes a slow disk a second.
const fullTime = 2 * time.Second

// inlineFull reports whether the peer has maxInline bytes of small files unacknowledged, and is not stuck. It is then
// better to wait: otherwise the remaining files would be announced without contents, and the peer would fetch and apply
// them one by one.
func (p *Peer) inlineFull() bool {
	keepsUp := time.Since(p.filledAt) < fullTime || time.Since(p.lastAck) < AckTime
	return p.inlineBytes >= maxInline && !p.Indirect && keepsUp
}

// hasFastLine reports whether the line carries maxInline bytes within a second. An unmeasured line counts as fast.
func (p *Peer) hasFastLine() bool {
	link, ok := p.Link.(meteredLink)
	if !ok {
		return true
	}
	_, rate := link.ControlBacklog()
	return rate >= maxInline
}

// RoomForInline is the free disk space below which a node wants no file contents with the announcements of bulk work,
// but only with single edits.
const RoomForInline = 3 * maxInline

// takesInline reports whether bulk work may send p more small files with their announcements. A peer in another site
// may get the contents through the gateways instead, and a peer whose disk is nearly full asks for what fits.
func (p *Peer) takesInline() bool { return p.inlineBytes < maxInline && !p.Indirect && !p.NearlyFull }

// RecvLimited reports whether a rate limit applies to what is received from the peer. It delays only the streams that
// fetch blocks, not messages.
func (p *Peer) RecvLimited() bool {
	link, ok := p.Link.(interface{ RecvLimited() bool })
	return ok && link.RecvLimited()
}

// isLimited reports whether a rate limit applies to what is sent.
func (p *Peer) isLimited() bool { return p.Link.Room() < math.MaxInt }

// room returns how many bytes of small files the rate limit allows to be added to announcements. Messages never wait
// for the limit. The peer fetches the rest over its block streams, which do.
func (p *Peer) room() int { return max(0, p.Link.Room()-p.conn.Queued()-p.inlineBytes) }

// editRoom returns how many bytes of content may go with the announcement of a user's single edit. Bulk work uses up a
// rate limit, so edits may run ahead of the limit by maxEditDebt.
func (p *Peer) editRoom() int {
	if p.isLimited() {
		debt, rate, _ := p.Backlog()
		if debt > 0 && rate > 0 {
			return min(maxEditBytes, int(float64(rate)*maxEditDebt.Seconds())-int(debt)) - p.editBytes
		}
		return p.room()
	}
	return maxEditBytes - p.editBytes
}
