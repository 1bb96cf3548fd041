package session

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file has the queue through which a peer learns of this node's changes. Each peer has its own outbox, in which a
// path passes these states:
//
//   - Queued. Announce adds the path to out, unless it is there already. The version is looked up only when the path
//     leaves the queue, so many changes of a path cost one announcement.
//   - Sent. Pump takes a round of paths from the head of the queue (announceround.go). Each announcement gets a
//     sequence number, and stays in unacked. If small files must be read for it, a worker reads them and sends the
//     round.
//   - Acknowledged. The peer has applied or dropped the version, and acked removes it.
//
// The queue also holds messages that must keep their place among the announcements, such as moves and the answers to
// barriers. They are sent only after the worker has sent all earlier rounds. flowcontrol.go decides how fast the queue
// is sent and what may overtake it, and forward.go when it is held back.
//
// The outbox ends with its session. The next session finds what was not delivered by comparing the trees.

const (
	// maxRound is the most paths that are taken from the queue and announced together.
	maxRound = 512
	// announceSize is the size at which announcements that are sent together are split into several messages.
	announceSize = 256 << 10
	announceCost = 128 // the estimated size of an announcement without content
)

// An outbox has the announcements to one peer, from when they are queued until they are acknowledged.
type outbox struct {
	out          []outgoing      // the queue, oldest first
	queued       map[string]bool // the paths in out; true: the bytes of a small file may be sent inline
	withFiles    map[string]bool // the directories in out whose small files are announced with them
	seq          uint64
	unacked      map[uint64]unacked
	inlineBytes  int       // the bytes of file contents in unacked
	filledAt     time.Time // when inlineBytes last reached maxInline
	lastAck      time.Time // when the peer last acknowledged something
	lastSent     time.Time // when something was last announced
	extraUnacked int       // extra announcements allowed in unacked, because the peer is stuck
	// loads passes announcements to the worker loadAndSend, which reads their small files and sends them.
	loads         chan load
	loading       int  // how many loads are queued or being sent
	SendOnly      bool // the peer only sends: it gets no announcements
	queuedAnswers int  // how many answers to the peer's barriers are in out
	inBatch       bool // the start of a batch was sent, and its end was not
	batched       int  // how many in unacked belong to batches
	// deferred is true if all of out is held back, because another node announces the same changes to the peer: see
	// forward.go.
	deferred   bool
	deferredAt time.Time // when the last deferred item was added
	sent       progress.Outgoing
	uploads    uploads
	noticeState
	moveNoteState
	priorityState
}

// A load is work for the worker loadAndSend: either announcements whose small files may still have to be read, or
// notices, which must not overtake earlier announcements.
type load struct {
	list    []syncproto.Announcement
	bytes   int // the estimated size of list when it is sent
	notices []syncproto.Notice
}

// push appends an item to the queue. That ends any delay of the queue for changes that another node announces to the
// peer too.
func (a *outbox) push(o outgoing) {
	a.out, a.deferred = append(a.out, o), false
	a.count(o, 1)
	a.noteQueued(o.path)
}

// dequeue removes the path at the head of the queue. inline says whether its content may be sent with it, and withFiles
// whether it is a directory whose small files are to be bundled.
func (a *outbox) dequeue() (path string, inline, withFiles bool) {
	path, a.out = a.out[0].path, a.out[1:]
	inline, withFiles = a.queued[path], a.withFiles[path]
	delete(a.queued, path)
	delete(a.withFiles, path)
	a.noteDequeued(path)
	return path, inline, withFiles
}

// outgoing is one item to be sent to a peer: the synced version of a path, a whole operation, the answer to a barrier,
// the start or end of a batch, or another message that has to follow the announcements before it.
type outgoing struct {
	path   string
	op     *Operation
	passed *syncproto.Barrier
	batch  *syncproto.Batch
	other  syncproto.Message

	further bool // the path is a new file that may be bundled: see sendmorebundles.go
	// size caches what the item counts in the progress, if sized is true.
	size   progress.Count
	sized  bool
	urgent bool // somebody waits for this message
}

// isMessage reports whether o is sent as a message of its own. Otherwise it is a path, which can share a message with
// other announcements.
func (o outgoing) isMessage() bool {
	return o.op != nil || o.passed != nil || o.batch != nil || o.other != nil
}

// covers reports whether o concerns a path for which covers is true.
func (o outgoing) covers(covers func(string) bool) bool {
	if o.op != nil {
		return covers(o.op.From) || covers(o.op.To)
	}
	return covers(o.path)
}

// An unacked announcement is one that the peer has not acknowledged yet.
type unacked struct {
	outgoing
	inlineBytes int // bytes of content that were sent with it
	// edit is true if it was sent as a user's single edit, with priority over bulk work.
	edit    bool
	files   merkle.Bundle // the files that were bundled with a directory
	counted string        // the path under which the progress counts files
	batched bool          // it is part of a batch, which the peer handles only when complete
	missed  bool          // the peer has asked for its content, which a user has overwritten
}

// NoteMissed records that the peer has asked for the content of an unacknowledged path, and did not get it.
func (a *outbox) NoteMissed(path string) {
	for seq, u := range a.unacked {
		if u.path == path {
			u.missed = true
			a.unacked[seq] = u
		}
	}
}

// Unconfirmed returns the paths that p has not acknowledged. The value is true if p has asked for the content and did
// not get it. p may be nil.
func (p *Peer) Unconfirmed() map[string]bool {
	if p == nil {
		return nil
	}
	paths := make(map[string]bool, len(p.unacked))
	for _, u := range p.unacked {
		paths[u.path] = paths[u.path] || u.missed
	}
	return paths
}

// maxLoading is how many jobs may be pending for the worker that reads small files and sends them to one peer. It is
// also the capacity of outbox.loads, so the loop never blocks on that channel.
const maxLoading = 2

func newOutbox() outbox {
	return outbox{
		queued: make(map[string]bool), withFiles: make(map[string]bool), unacked: make(map[uint64]unacked),
		loads: make(chan load, maxLoading),
	}
}

// Announce queues path for announcement, unless the peer is send-only. With inline, a small file is read and sent with
// it. Pass false if the peer probably has the content.
func (a *outbox) Announce(path string, inline bool) {
	if a.SendOnly {
		return
	}
	if before, ok := a.queued[path]; ok {
		a.queued[path], a.deferred = before || inline, false
		a.noteQueued(path)
		return
	}
	a.queued[path] = inline
	a.push(outgoing{path: path})
}

// MaxUnanswered is how many barriers of a peer may wait for their answers.
const MaxUnanswered = 256

// QueuePassed queues the answer to a peer's barrier, behind all that is queued now. If the barrier concerns only one
// path or subtree, and overtaking is allowed, the answer goes right behind the items for those paths. The answer is
// dropped if MaxUnanswered are queued already, because the peer would give up long before it arrives.
func (p *Peer) QueuePassed(m *syncproto.Barrier) {
	if p.queuedAnswers >= MaxUnanswered {
		return
	}
	p.queuedAnswers++
	answer := outgoing{passed: &syncproto.Barrier{ID: m.ID, Passed: true}, urgent: !m.LowPriority}
	if m.Only && p.mayOvertake() {
		p.count(answer, 1)
		p.out, p.deferred = slices.Insert(p.out, p.indexAfter(m.Path, m.Below), answer), false
		return
	}
	p.push(answer)
}

// indexAfter returns the index in out after the last item that concerns path or a path below it, or 0 if there is none.
// Unless below is true, it also returns 0 if path itself is neither queued nor part of a queued bundle.
func (a *outbox) indexAfter(path string, below bool) int {
	dir, _ := merkle.SplitPath(path)
	bundled, covers := a.withFiles[dir], folder.Below(path)
	if !below && !bundled && !a.IsQueued(path) {
		return 0
	}
	for i, o := range slices.Backward(a.out) {
		if o.covers(covers) || bundled && o.path == dir {
			return i + 1
		}
	}
	return 0
}

// QueueMessage queues a message behind all that is queued now.
func (a *outbox) QueueMessage(m syncproto.Message) { a.push(outgoing{other: m, urgent: true}) }

// acked removes an acknowledged announcement or operation, and releases its share of the flow control limits.
func (a *outbox) acked(seq uint64) {
	u := a.unacked[seq]
	a.inlineBytes -= u.inlineBytes
	if u.batched {
		a.batched--
	}
	if u.edit {
		a.unackedEdits--
		a.editBytes -= u.inlineBytes
	}
	a.HasNote(u.path)
	delete(a.unacked, seq)
	a.lastAck = time.Now()
	a.sent.Finish(cmp.Or(u.counted, u.path), a.lastAck)
}

// Pump sends the queued announcements, as long as the peer and the line keep up.
func (s *Manager) Pump(p *Peer) {
	if p.asksFollow || s.heldBack(p, time.Now()) {
		return
	}
	s.sendInOrder(p)
	s.overtake(p)
	if len(p.out) == 0 {
		p.out, p.deferred = nil, false
		if len(p.unacked) == 0 {
			p.DrainedAt, p.extraUnacked = time.Now(), 0
			p.flushing, p.heldSince = false, time.Time{}
		}
	}
}

// sendInOrder sends items from the head of the queue, until the queue is empty or flow control stops it.
func (s *Manager) sendInOrder(p *Peer) {
	for len(p.out) > 0 && p.loading < maxLoading && !p.Congested() {
		if s.sendAudience(p); p.noticesDue {
			s.openNotices(p)
			continue
		}
		if len(p.out) > maxRound && s.overtake(p) {
			continue
		}
		wait, budget := p.sendDelay(time.Now())
		if wait > 0 {
			s.loop.WakeIn(wait)
			return
		}
		o := p.out[0]
		switch {
		case !o.isMessage():
			s.sendRound(p, budget)
			continue
		case p.loading > 0:
			return // the message would overtake a round that loadAndSend has yet to send
		case o.op != nil:
			p.seq++
			p.unacked[p.seq] = unacked{outgoing: o}
			p.sent.Announce("", progress.Of(nil))
			s.Send(p, o.op.message(p.seq))
		case o.batch != nil:
			p.inBatch = !o.batch.End
			s.Send(p, o.batch)
		case o.other != nil:
			s.Send(p, o.other)
		default:
			p.queuedAnswers--
			s.Send(p, o.passed)
		}
		p.count(o, -1)
		p.out = p.out[1:]
	}
}
