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

const (
	maxRound     = 512       // announcements encoded at a time
	announceSize = 256 << 10 // bytes in one message
	announceCost = 128       // about the bytes of an announcement without content
)

// An outbox has the announcements to one peer, from when they are queued until they are acknowledged.
type outbox struct {
	out           []outgoing      // to be sent, oldest first
	queued        map[string]bool // the paths in out; true: the bytes of a small file may be sent inline
	withFiles     map[string]bool // the directories in out whose small files are announced with them
	seq           uint64
	unacked       map[uint64]unacked
	inlineBytes   int       // bytes in unacked
	filledAt      time.Time // when they last reached maxInline
	lastAck       time.Time // when the peer last acknowledged something
	lastSent      time.Time // when something was last announced
	extraUnacked  int       // extra announcements allowed in unacked, because the peer is stuck
	loads         chan load // batches whose files must be read first
	loading       int       // batches that loadAndSend has not sent yet
	SendOnly      bool      // the peer only sends: it gets no announcements
	queuedAnswers int       // how many of its barriers are in out
	inBatch       bool      // a batch is being sent to it
	batched       int       // how many in unacked belong to batches
	deferred      bool      // all of out is deferred: see forward.go
	deferredAt    time.Time // when the last of it was added
	sent          progress.Outgoing
	uploads       uploads
	noticeState
	moveNoteState
	priorityState
}

// A load is announcements whose small files are still to be read, or notices that must not overtake such.
type load struct {
	list    []syncproto.Announcement
	bytes   int // about as many as list takes when it is sent
	notices []syncproto.Notice
}

// push adds an item to the queue, which is then no longer deferred.
func (a *outbox) push(o outgoing) {
	a.out, a.deferred = append(a.out, o), false
	a.count(o, 1)
	a.noteQueued(o.path)
}

// dequeue takes the path at the head of the queue, and returns how it was queued.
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

	further bool           // the path is a new file that may go in a further bundle of its directory
	size    progress.Count // see countOf
	sized   bool
	urgent  bool // somebody waits for this message
}

// single reports whether o is a message of its own.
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
	inlineBytes int           // bytes of content that were sent with it
	edit        bool          // it was sent as an edit
	files       merkle.Bundle // that went with a directory
	counted     string        // the path under which the progress counts these
	batched     bool          // it is part of a batch, which the peer handles only when complete
	missed      bool          // the peer has asked for its content, which a user has overwritten
}

// NoteMissed notes that the peer has asked for the content of a path, and did not get it.
func (a *outbox) NoteMissed(path string) {
	for seq, u := range a.unacked {
		if u.path == path {
			u.missed = true
			a.unacked[seq] = u
		}
	}
}

// Unconfirmed returns the paths that p has not acknowledged, each with whether it has asked for the content without
// getting it. p may be nil.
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

// maxLoading is how many batches may be queued for reading or being read.
const maxLoading = 2

func newOutbox() outbox {
	return outbox{
		queued: make(map[string]bool), withFiles: make(map[string]bool), unacked: make(map[uint64]unacked),
		loads: make(chan load, maxLoading),
	}
}

// Announce queues path for announcement. With inline, the bytes of a small file are sent with it. That is useless if
// the peer probably has them.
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

// QueuePassed queues the answer to a peer's barrier, behind all that is queued now and that the peer asks for. It drops
// the answer if very many are queued already: the peer would give up long before it arrives.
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

// behind returns the place in the queue that follows the versions of path, and with below those of the paths below it.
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

// sendInOrder sends from the head of the queue, until that has to wait.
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
			return // what came before it is still to be sent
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
