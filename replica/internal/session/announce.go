package session

import (
	"context"
	"io"
	"time"

	"resonate/merkle"
	"resonate/replica/internal/progress"
	"resonate/syncproto"
)

// Limits of what is in flight to one peer.
const (
	MaxUnacked   = 4096    // announcements that the peer has not acknowledged yet
	maxRound     = 512     // announcements encoded at a time
	maxQueued    = 1 << 20 // bytes in the queue to the peer above which no announcement is added
	announceSize = 256 << 10
)

// inlineNear and InlineFar limit the bytes of small files that are in flight inside announcements. inlineNear applies
// to a peer nearer than nearRTT. The peer fetches the rest over its block streams, so that on a slow line no message
// waits behind much more than this.
const (
	inlineNear = 8 << 20
	InlineFar  = 256 << 10
	nearRTT    = 2 * time.Millisecond
)

// An outbox has the announcements to one peer, from when they are queued until they are acknowledged.
type outbox struct {
	out          []outgoing      // to be sent, oldest first
	queued       map[string]bool // the paths in out; true: the bytes of a small file may be sent inline
	withFiles    map[string]bool // the directories in out whose small files are announced with them
	bundles      bool            // the peer understands these as bundles
	seq          uint64
	unacked      map[uint64]unacked
	inlineBytes  int       // bytes in unacked
	lastAck      time.Time // when the peer last acknowledged something
	lastSent     time.Time // when something was last announced
	stuck        int       // extra announcements allowed in unacked, because the peer is stuck
	loads        chan load // batches whose files must be read first
	loading      int       // batches that loadAndSend has not sent yet
	SendOnly     bool      // the peer only sends: it gets no announcements
	queuedPassed int       // how many of its barriers are in out
	inBatch      bool      // a batch is being sent to it
	batched      int       // how many in unacked belong to batches
	deferred     bool      // all of out is deferred: see forward.go
	deferredAt   time.Time // when the last of it was added
	sent         progress.Outgoing
	noticing
}

// A load is announcements whose small files are still to be read, or notices that must not overtake such.
type load struct {
	list    []syncproto.Announcement
	notices []syncproto.Notice
}

// push adds an item to the queue, which is then no longer deferred.
func (a *outbox) push(o outgoing) {
	a.out, a.deferred = append(a.out, o), false
	a.noteQueued(o.path)
}

// outgoing is one item to be sent to a peer: the synced version of a path, a whole operation, the answer to a barrier,
// the start or end of a batch, or another message that has to follow the announcements before it.
type outgoing struct {
	path   string
	op     *Operation
	passed *syncproto.Barrier
	batch  *syncproto.Batch
	other  syncproto.Message
}

// single reports whether o is a message of its own.
func (o outgoing) single() bool {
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
	files       merkle.Bundle // that went with a directory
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

func newAnnouncing() outbox {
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

// QueuePassed queues the answer to a peer's barrier, behind all that is queued now. It drops the answer if very many
// are queued already: the peer would give up long before it arrives.
func (a *outbox) QueuePassed(id uint64) {
	if a.queuedPassed < MaxUnanswered {
		a.queuedPassed++
		a.push(outgoing{passed: &syncproto.Barrier{ID: id, Passed: true}})
	}
}

// QueueMessage queues a message behind all that is queued now.
func (a *outbox) QueueMessage(m syncproto.Message) { a.push(outgoing{other: m}) }

// stuckTime is how long a peer may acknowledge nothing before it counts as stuck, as when its disk is full, or the
// paths wait for a lock. This node then sends further announcements: other paths must not wait for those, and one of
// them may be the deletion that makes room.
const stuckTime = 500 * time.Millisecond

// admits reports whether the peer may be sent more announcements before it acknowledges earlier ones. If not, it
// returns when to ask again. Announcements in a batch do not count.
func (a *outbox) admits(now time.Time) (ok bool, wait time.Duration) {
	if len(a.unacked) < MaxUnacked+a.batched+a.stuck {
		return true, 0
	}
	last := a.lastSent
	if a.lastAck.After(last) {
		last = a.lastAck
	}
	if wait = stuckTime - now.Sub(last); wait > 0 {
		return false, wait
	}
	a.stuck += MaxUnacked
	return true, 0
}

func (a *outbox) acked(seq uint64) {
	u := a.unacked[seq]
	a.inlineBytes -= u.inlineBytes
	if u.batched {
		a.batched--
	}
	delete(a.unacked, seq)
	a.lastAck = time.Now()
	a.sent.Finish(u.path, a.lastAck)
}

// AckTime is how long a near peer may acknowledge nothing and still count as keeping up.
const AckTime = 200 * time.Millisecond

// full reports whether a near peer has its limit of small files in flight, and is still acknowledging them. It is then
// better to wait for the peer than to make it fetch.
func (p *Peer) full() bool {
	return p.inlineBytes >= inlineNear && p.maxInline() == inlineNear && time.Since(p.lastAck) < AckTime
}

// maxInline returns how many bytes of small files may be in flight to p.
func (p *Peer) maxInline() int {
	if p.Indirect {
		return 0 // other peers bring it the bytes
	}
	if rtt := p.Link.RTT(); rtt > 0 && rtt < nearRTT {
		return inlineNear
	}
	return InlineFar
}

// room returns how many bytes of small files the rate limit allows to be added to announcements. Messages never wait
// for the limit. The peer fetches the rest over its block streams, which do.
func (p *Peer) room() int { return max(0, p.Link.Room()-p.conn.Queued()-p.inlineBytes) }

// Congested reports whether so many bytes wait in the connection that nothing should be added.
func (p *Peer) Congested() bool { return p.conn.Queued() >= maxQueued }

// Pump sends the queued announcements in order, as long as the peer keeps up.
func (s *Manager) Pump(p *Peer) {
	if p.asksFollow || s.heldBack(p, time.Now()) {
		return
	}
	for len(p.out) > 0 && p.loading < maxLoading && !p.Congested() {
		if s.sendAudience(p); p.noticesDue {
			s.openNotices(p)
			continue
		}
		if ok, wait := p.admits(time.Now()); !ok {
			s.loop.WakeIn(wait)
			return
		}
		if p.full() {
			s.loop.WakeIn(AckTime)
			return
		}
		o := p.out[0]
		switch {
		case !o.single():
			s.sendRound(p)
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
			p.queuedPassed--
			s.Send(p, o.passed)
		}
		p.out = p.out[1:]
	}
	if len(p.out) == 0 {
		p.out, p.deferred = nil, false
		if len(p.unacked) == 0 {
			p.DrainedAt, p.stuck = time.Now(), 0
			p.flushing, p.heldSince = false, time.Time{}
		}
	}
}

// A round collects the announcements that are sent to a peer together.
type round struct {
	s     *Manager
	p     *Peer
	list  []syncproto.Announcement
	room  int  // bytes of files that the rate limit still allows
	loads bool // some files are still to be read
}

// sendRound announces the next paths, up to an operation.
func (s *Manager) sendRound(p *Peer) {
	_ = s.catalog.WriteAhead()
	o := &round{s: s, p: p, room: p.room(), list: make([]syncproto.Announcement, 0, min(len(p.out), maxRound))}
	for n := 0; n < maxRound && len(p.out) > 0 && !p.out[0].single() && !p.full(); {
		path := p.out[0].path
		inline, withFiles := p.queued[path], p.withFiles[path]
		delete(p.queued, path)
		delete(p.withFiles, path)
		p.noteDequeued(path)
		if p.out = p.out[1:]; withFiles {
			n += o.addDirectory(path)
		} else {
			o.addPath(path, inline)
			n++
		}
	}
	p.lastSent = time.Now()
	if o.loads || p.loading > 0 { // in order
		p.loading++
		p.loads <- load{list: o.list}
		return
	}
	for m := range syncproto.SplitAnnouncements(o.list, announceSize) {
		p.transmit(m)
	}
}

// addPath adds the synced version of a path to a round. It returns the announcement, which is valid until the next
// call; nil if the peer needs none.
func (o *round) addPath(path string, inline bool) *syncproto.Announcement {
	s, p := o.s, o.p
	e := s.tree.Get(path)
	if announced, ok := p.theirs[path]; e == nil || ok && announced == e.Hash() || s.work.Withholds(path, e) {
		return nil
	}
	p.seq++
	o.list = append(o.list, syncproto.Announcement{Seq: p.seq, Path: path, Entry: e})
	a, u, most := &o.list[len(o.list)-1], unacked{outgoing: outgoing{path: path}}, p.maxInline()
	if s.lazy[p.ID] && e.Version.Vector.Of(p.ID) == 0 {
		most = 0 // a lazy peer keeps what it uses: only files that it once wrote are sent unasked
	}
	if data := s.Inline.data[path]; len(data) <= o.room && p.inlineBytes < most {
		a.Data, u.inlineBytes = data, len(data)
	}
	if rec := s.catalog.Record(path); rec != nil {
		s.describe(a, e)
		if inline && len(a.Data) == 0 && p.inlineBytes < most && fitsInline(e) && e.Size <= int64(o.room) && s.catalog.CurrentDisk(path).Kind == merkle.File {
			a.Data, u.inlineBytes, o.loads = toLoad, int(e.Size), true
		}
	}
	p.inlineBytes += u.inlineBytes
	o.room -= u.inlineBytes
	if u.batched = p.inBatch; u.batched {
		p.batched++
	}
	p.unacked[p.seq] = u
	p.sent.Announce(path, progress.Of(e))
	return a
}

// MaxInlineCache is how many bytes of small files are kept in memory for their announcements.
const MaxInlineCache = 4 << 20

// An InlineCache holds the bytes of small files just published, for their announcements. The zero value is empty.
type InlineCache struct {
	data map[string][]byte
	size int
}

// Put keeps the bytes of the file at a path.
func (c *InlineCache) Put(path string, data []byte) {
	if len(data) == 0 {
		return
	}
	c.Drop(path)
	c.MakeRoom(len(data))
	c.data[path] = data
	c.size += len(data)
}

// MakeRoom drops all that is held if size more bytes do not fit. Files that were not announced yet are then read again.
func (c *InlineCache) MakeRoom(size int) {
	if c.size+size > MaxInlineCache || c.data == nil {
		*c = InlineCache{data: make(map[string][]byte)}
	}
}

// Get returns the bytes of the file at a path, or nil.
func (c *InlineCache) Get(path string) []byte { return c.data[path] }

// Drop forgets the bytes of the file at a path.
func (c *InlineCache) Drop(path string) {
	c.size -= len(c.data[path])
	delete(c.data, path)
}

// fitsInline reports whether a file is small enough for its bytes to go with its announcement.
func fitsInline(e *merkle.Entry) bool {
	return e.Kind == merkle.File && e.Size > 0 && e.Size <= syncproto.MaxInline
}

// toLoad is a placeholder for the bytes of a file that are still to be read.
var toLoad = make([]byte, 0, 1)

// loadAndSend reads the small files that go with their announcements, and sends these.
func (s *Manager) loadAndSend(ctx context.Context, p *Peer) {
	for {
		select {
		case <-ctx.Done():
			return
		case next := <-p.loads:
			p.transmitNotices(next.notices)
			list := next.list
			for i := range list {
				if a := &list[i]; a.Data != nil && len(a.Data) == 0 {
					a.Data = s.ReadInline(a.Path, a.Entry.Size)
				}
				s.readBundled(&list[i])
			}
			for m := range syncproto.SplitAnnouncements(list, announceSize) {
				p.transmit(m)
			}
			s.loop.Post(func() {
				p.loading--
				s.Pump(p)
			})
		}
	}
}

// ReadInline reads a small file. It returns nil if it cannot, and the peer then asks for the content. The peer checks
// by the hash that the bytes are those announced.
func (s *Manager) ReadInline(path string, size int64) []byte {
	if s.folder.Rules.IsPrivate(path) {
		return nil
	}
	f, err := s.folder.Root.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	data := make([]byte, size)
	if _, err := io.ReadFull(f, data); err != nil {
		return nil
	}
	return data
}

// describe adds to an announcement what spares the peer a round trip.
func (s *Manager) describe(a *syncproto.Announcement, e *merkle.Entry) {
	switch e.Kind {
	case merkle.Dir:
		below := s.tree.Below(a.Path)
		a.Below = uint64(below.Files + below.Dirs + below.Symlinks)
		if info, err := s.folder.Root.Lstat(a.Path); err == nil {
			a.Hint = info.MTime
		}
	case merkle.File:
		list := s.catalog.UnsavedBlocks(a.Path, s.catalog.Record(a.Path), e)
		if list == nil {
			if known, err := s.o.StoredBlocks(a.Path); err == nil && known.Root() == e.Content {
				list = known
			}
		}
		if a.SetBlocks(list); len(a.Blocks) < len(list) {
			if content, old := s.o.OldLists.Of(a.Path); old != nil {
				a.SetDifference(content, old, list)
			}
		}
	}
}
