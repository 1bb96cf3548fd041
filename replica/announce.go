package replica

import (
	"context"
	"io"
	"time"

	"resonate/merkle"
	"resonate/replica/internal/barriers"
	"resonate/replica/internal/progress"
	"resonate/syncproto"
)

// Bounds of what is under way with one peer.
const (
	maxUnacked   = 4096    // announcements that the peer has not dealt with yet
	maxBatch     = 512     // announcements encoded at a time
	maxQueued    = 1 << 20 // bytes in the queue to the peer above which no announcement is added
	announceSize = 256 << 10
)

// alongNear and alongFar limit the bytes of small files that are in flight inside announcements. alongNear applies to a
// peer nearer than nearRTT. The peer fetches the rest over its block streams, so that on a slow line no message waits
// behind much more than this.
const (
	alongNear = 8 << 20
	alongFar  = 256 << 10
	nearRTT   = 2 * time.Millisecond
)

// announcing is what the loop knows of the announcements to one peer.
type announcing struct {
	out       []outgoing      // to be sent, oldest first
	queued    map[string]bool // the paths in out; true: the bytes of a small file may go along
	withFiles map[string]bool // the directories in out whose small files are to be announced with them
	bundles   bool            // the peer understands these as bundles
	seq       uint64
	unacked   map[uint64]unacked
	along     int                           // bytes in unacked
	dealt     time.Time                     // when the peer last dealt with something
	last      time.Time                     // when something was last announced
	stuck     int                           // extra announcements allowed in unacked, because the peer is stuck
	loads     chan []syncproto.Announcement // batches whose files must be read first
	loading   int                           // batches that announceFrom has not sent yet
	deaf      bool                          // the peer only sends: it is told nothing
	asks      int                           // how many of its barriers are in out
	batch     bool                          // a batch is being sent to it
	packed    int                           // how many in unacked belong to batches
	sent      progress.Outgoing
}

// outgoing is one item to be sent to a peer: the agreed version of a path, a whole operation, the answer to a barrier,
// the start or end of a batch, or another message that has to follow the announcements before it.
type outgoing struct {
	path   string
	op     *operation
	passed *syncproto.Barrier
	batch  *syncproto.Batch
	other  syncproto.Message
}

// single tells whether o is a message of its own.
func (o outgoing) single() bool {
	return o.op != nil || o.passed != nil || o.batch != nil || o.other != nil
}

// covers tells whether o is about a path that covers is true of.
func (o outgoing) covers(covers func(string) bool) bool {
	if o.op != nil {
		return covers(o.op.from) || covers(o.op.to)
	}
	return covers(o.path)
}

// An unacked announcement is one that the peer has not dealt with yet.
type unacked struct {
	outgoing
	along  int           // bytes that went with it
	files  merkle.Bundle // that went with a directory
	packed bool          // it is part of a batch, which the peer handles only when complete
	missed bool          // the peer has asked for its content, which a user has overwritten
}

// noteMissed notes that the peer has asked in vain for the content of a path.
func (a *announcing) noteMissed(path string) {
	for seq, u := range a.unacked {
		if u.path == path {
			u.missed = true
			a.unacked[seq] = u
		}
	}
}

// unconfirmed returns the paths that p has not acknowledged, each with whether it has asked for the content in vain.
// p may be nil.
func (p *peer) unconfirmed() map[string]bool {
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

func newAnnouncing() announcing {
	return announcing{
		queued: make(map[string]bool), withFiles: make(map[string]bool), unacked: make(map[uint64]unacked),
		loads: make(chan []syncproto.Announcement, maxLoading),
	}
}

// tell queues path for announcement. With along, the bytes of a small file are sent with it. That is useless if the
// peer probably has them.
func (a *announcing) tell(path string, along bool) {
	if a.deaf {
		return
	}
	if before, ok := a.queued[path]; ok {
		a.queued[path] = before || along
		return
	}
	a.queued[path] = along
	a.out = append(a.out, outgoing{path: path})
}

// tellOperation queues an operation to be announced as a whole.
func (a *announcing) tellOperation(op *operation) {
	if !a.deaf {
		a.out = append(a.out, outgoing{op: op})
	}
}

// tellPassed queues the answer to a peer's barrier, behind all that is queued now. It drops the answer if very many are
// queued already: the peer would give up long before it arrives.
func (a *announcing) tellPassed(id uint64) {
	if a.asks < barriers.MaxUnanswered {
		a.asks++
		a.out = append(a.out, outgoing{passed: &syncproto.Barrier{ID: id, Passed: true}})
	}
}

// tellInOrder queues a message behind all that is queued now.
func (a *announcing) tellInOrder(m syncproto.Message) { a.out = append(a.out, outgoing{other: m}) }

// stuckTime is how long a peer may acknowledge nothing before it counts as stuck, as when its disk is full, or the
// paths wait for a lock. This node then sends further announcements: other paths must not wait for those, and one of
// them may be the deletion that makes room.
const stuckTime = 500 * time.Millisecond

// admits tells whether the peer may be sent more announcements before it acknowledges earlier ones. If not, it returns
// when to ask again. Announcements in a batch do not count.
func (a *announcing) admits(now time.Time) (ok bool, wait time.Duration) {
	if len(a.unacked) < maxUnacked+a.packed+a.stuck {
		return true, 0
	}
	last := a.last
	if a.dealt.After(last) {
		last = a.dealt
	}
	if wait = stuckTime - now.Sub(last); wait > 0 {
		return false, wait
	}
	a.stuck += maxUnacked
	return true, 0
}

func (a *announcing) acked(seq uint64) {
	u := a.unacked[seq]
	a.along -= u.along
	if u.packed {
		a.packed--
	}
	delete(a.unacked, seq)
	a.dealt = time.Now()
	a.sent.Finish(u.path, a.dealt)
}

// dealtTime is how long a near peer may acknowledge nothing and still count as keeping up.
const dealtTime = 200 * time.Millisecond

// full tells whether a near peer has its limit of small files in flight, and is still acknowledging them. It is then
// better to wait for the peer than to make it fetch.
func (p *peer) full() bool {
	return p.along >= alongNear && p.mostAlong() == alongNear && time.Since(p.dealt) < dealtTime
}

// mostAlong returns how many bytes of small files may be on their way to p.
func (p *peer) mostAlong() int {
	if p.indirect {
		return 0 // other peers bring it the bytes
	}
	if rtt := p.link.RTT(); rtt > 0 && rtt < nearRTT {
		return alongNear
	}
	return alongFar
}

// room returns how many bytes of small files the rate limit allows to be added to announcements. Messages never wait
// for the limit. The peer fetches the rest over its block streams, which do.
func (p *peer) room() int { return max(0, p.link.Room()-p.conn.Queued()-p.along) }

// pump sends the queued announcements in order, as long as the peer keeps up.
func (r *Replica) pump(p *peer) {
	if r.heldBack(p, time.Now()) {
		return
	}
	for len(p.out) > 0 && p.loading < maxLoading && p.conn.Queued() < maxQueued {
		if ok, wait := p.admits(time.Now()); !ok {
			r.loop.WakeIn(wait)
			return
		}
		if p.full() {
			r.loop.WakeIn(dealtTime)
			return
		}
		o := p.out[0]
		switch {
		case !o.single():
			r.pumpPaths(p)
			continue
		case p.loading > 0:
			return // what came before it is still to be sent
		case o.op != nil:
			p.seq++
			p.unacked[p.seq] = unacked{outgoing: o}
			p.sent.Announce("", progress.Of(nil))
			r.send(p, o.op.message(p.seq))
		case o.batch != nil:
			p.batch = !o.batch.End
			r.send(p, o.batch)
		case o.other != nil:
			r.send(p, o.other)
		default:
			p.asks--
			r.send(p, o.passed)
		}
		p.out = p.out[1:]
	}
	if len(p.out) == 0 {
		p.out = nil
		if len(p.unacked) == 0 {
			p.clear, p.stuck = time.Now(), 0
			p.urged, p.held = false, time.Time{}
		}
	}
}

// An announceRound is the announcements that go to a peer at a time.
type announceRound struct {
	r     *Replica
	p     *peer
	list  []syncproto.Announcement
	room  int  // bytes of files that the rate limit still allows
	loads bool // some files are still to be read
}

// pumpPaths announces the next paths, up to an operation.
func (r *Replica) pumpPaths(p *peer) {
	_ = r.catalog.WriteAhead()
	o := &announceRound{r: r, p: p, room: p.room(), list: make([]syncproto.Announcement, 0, min(len(p.out), maxBatch))}
	for n := 0; n < maxBatch && len(p.out) > 0 && !p.out[0].single() && !p.full(); {
		path := p.out[0].path
		along, withFiles := p.queued[path], p.withFiles[path]
		delete(p.queued, path)
		delete(p.withFiles, path)
		if p.out = p.out[1:]; withFiles {
			n += o.addDirectory(path)
		} else {
			o.addPath(path, along)
			n++
		}
	}
	p.last = time.Now()
	if o.loads || p.loading > 0 { // in order
		p.loading++
		p.loads <- o.list
		return
	}
	for m := range syncproto.SplitAnnouncements(o.list, announceSize) {
		p.transmit(m)
	}
}

// addPath adds the agreed version of a path to a round. It returns the announcement, which is valid until the next
// call; nil if the peer needs none.
func (o *announceRound) addPath(path string, along bool) *syncproto.Announcement {
	r, p := o.r, o.p
	e := r.tree.Get(path)
	if told, ok := p.theirs[path]; e == nil || ok && told == e.Hash() || r.at(path).isPut(e) || r.fences.withholds(path) {
		return nil
	}
	p.seq++
	o.list = append(o.list, syncproto.Announcement{Seq: p.seq, Path: path, Entry: e})
	a, u, most := &o.list[len(o.list)-1], unacked{outgoing: outgoing{path: path}}, p.mostAlong()
	if r.lazy[p.id] && e.Version.Vector.Of(p.id) == 0 {
		most = 0 // a lazy peer keeps what it uses: only files that it once wrote are sent unasked
	}
	if data := r.inline.data[path]; len(data) <= o.room && p.along < most {
		a.Data, u.along = data, len(data)
	}
	if rec := r.catalog.Record(path); rec != nil {
		r.describe(a, e)
		if along && len(a.Data) == 0 && p.along < most && goesAlong(e) && e.Size <= int64(o.room) && r.catalog.CurrentDisk(path).Kind == merkle.File {
			a.Data, u.along, o.loads = toLoad, int(e.Size), true
		}
	}
	p.along += u.along
	o.room -= u.along
	if u.packed = p.batch; u.packed {
		p.packed++
	}
	p.unacked[p.seq] = u
	p.sent.Announce(path, progress.Of(e))
	return a
}

// maxCarried is how many bytes of small files are kept in memory for their announcements.
const maxCarried = 4 << 20

// carried holds the bytes of small files just published, for their announcements. The zero value is empty.
type carried struct {
	data map[string][]byte
	size int
}

// put keeps the bytes of the file at a path.
func (c *carried) put(path string, data []byte) {
	if len(data) == 0 {
		return
	}
	c.drop(path)
	c.makeRoom(len(data))
	c.data[path] = data
	c.size += len(data)
}

// makeRoom drops all that is held if size more bytes do not fit. Files that were not announced yet are then read again.
func (c *carried) makeRoom(size int) {
	if c.size+size > maxCarried || c.data == nil {
		*c = carried{data: make(map[string][]byte)}
	}
}

func (c *carried) drop(path string) {
	c.size -= len(c.data[path])
	delete(c.data, path)
}

// goesAlong tells whether a file is small enough for its bytes to go with its announcement.
func goesAlong(e *merkle.Entry) bool {
	return e.Kind == merkle.File && e.Size > 0 && e.Size <= syncproto.MaxInline
}

// toLoad stands for the bytes of a file that are still to be read.
var toLoad = make([]byte, 0, 1)

// announceFrom reads the small files that are to go with their announcements, and sends these.
func (r *Replica) announceFrom(ctx context.Context, p *peer) {
	for {
		select {
		case <-ctx.Done():
			return
		case list := <-p.loads:
			for i := range list {
				if a := &list[i]; a.Data != nil && len(a.Data) == 0 {
					a.Data = r.readAlong(a.Path, a.Entry.Size)
				}
				r.readBundled(&list[i])
			}
			for m := range syncproto.SplitAnnouncements(list, announceSize) {
				p.transmit(m)
			}
			r.loop.Post(func() {
				p.loading--
				r.pump(p)
			})
		}
	}
}

// readAlong reads a small file. It returns nil if it cannot, and the peer then asks for the content. The peer checks by
// the hash that the bytes are those announced.
func (r *Replica) readAlong(path string, size int64) []byte {
	if r.rules.IsPrivate(path) {
		return nil
	}
	f, err := r.root.Open(path)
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
func (r *Replica) describe(a *syncproto.Announcement, e *merkle.Entry) {
	switch e.Kind {
	case merkle.Dir:
		below := r.tree.Below(a.Path)
		a.Below = uint64(below.Files + below.Dirs + below.Symlinks)
		if info, err := r.root.Lstat(a.Path); err == nil {
			a.Hint = info.MTime
		}
	case merkle.File:
		list := r.catalog.UnsavedBlocks(a.Path, r.catalog.Record(a.Path), e)
		if list == nil {
			if known, err := r.index.Blocks(a.Path); err == nil && known.Root() == e.Content {
				list = known
			}
		}
		if a.SetBlocks(list); len(a.Blocks) < len(list) {
			if content, old := r.oldLists.Of(a.Path); old != nil {
				a.SetDifference(content, old, list)
			}
		}
	}
}
