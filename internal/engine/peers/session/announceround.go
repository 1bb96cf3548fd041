package session

import (
	"context"
	"time"

	"resonate/internal/engine/peers/progress"
	"resonate/merkle"
	"resonate/syncproto"
)

// This file builds a round: the announcements that are taken from a peer's queue (announce.go) and sent together. The
// loop looks up the versions, and decides which small files are sent with them. If a file must be read first, the round
// goes to the worker loadAndSend, and so do later rounds until the worker is idle, which keeps their order.

// An announceRound collects the announcements that are sent to a peer together.
type announceRound struct {
	s     *Manager
	p     *Peer
	list  []syncproto.Announcement
	bytes int // the estimated size of list
	// budget is the size of list from which only a user's single edits still get their contents attached.
	budget int
	room   int  // bytes of files that the rate limit still allows
	loads  bool // some files are still to be read
}

// beginRound returns an empty list of announcements to be sent to p together. It first logs all state that they may
// reveal, as Send does.
func (s *Manager) beginRound(p *Peer, budget int) *announceRound {
	_ = s.catalog.WriteAhead()
	return &announceRound{s: s, p: p, budget: budget, room: p.room()}
}

// sendRound takes up to about maxRound paths from the head of p's queue, and announces them together. It stops at an
// item that is a message of its own.
func (s *Manager) sendRound(p *Peer, budget int) {
	r := s.beginRound(p, budget)
	paths := 0 // often one, between the moves of many files
	for paths < min(len(p.out), maxRound) && !p.out[paths].isMessage() {
		paths++
	}
	r.list = make([]syncproto.Announcement, 0, paths)
	for n := 0; n == 0 || n < maxRound && len(p.out) > 0 && !p.out[0].isMessage() && !r.isFull(); {
		if files := r.addFurther(); files > 0 {
			n += files
		} else if path, inline, withFiles := p.dequeue(); withFiles {
			n += r.addDirectory(path)
		} else {
			r.addPath(path, inline)
			n++
		}
	}
	r.send()
}

// isFull reports whether r has no room for more file contents, so that further paths should wait to be announced later,
// with their contents. It returns false while something urgent is queued behind them.
func (r *announceRound) isFull() bool {
	return (r.bytes >= r.budget || r.p.inlineFull()) && !r.p.hasUrgent()
}

// send sends the collected announcements. If files have to be read first, or earlier announcements are still with the
// worker loadAndSend, it passes them to that worker, which keeps the order.
func (r *announceRound) send() {
	p := r.p
	p.lastSent = time.Now()
	if r.loads || p.loading > 0 {
		p.loading++
		p.loadBytes += r.bytes
		p.loads <- load{list: r.list, bytes: r.bytes}
		return
	}
	for m := range syncproto.SplitAnnouncements(r.list, announceSize) {
		p.transmit(m)
	}
}

// addPath adds the synced version of a path to the round, or the version that waits to replace it. It returns the
// announcement, which is valid until the next call, or nil if the peer needs none.
func (r *announceRound) addPath(path string, inline bool) *syncproto.Announcement {
	a := r.addVersion(path, inline)
	if v, waits := r.s.o.Waiting.Get(path); a != nil && waits {
		a.SetBlocks(v.Blocks)
	} else if a != nil && r.s.catalog.Record(path) != nil {
		r.s.describe(r.p, a)
	}
	return a
}

// addVersion adds an announcement of the newest version of path to r. It returns the announcement, or nil if the peer
// needs none or must not get it yet. With inline, a small file may be read and sent along. Unlike addPath, it adds
// neither a file's block list nor a directory's number of entries and mtime.
func (r *announceRound) addVersion(path string, inline bool) *syncproto.Announcement {
	s, p := r.s, r.p
	e, edit := s.o.Waiting.Newest(path), p.takeEdit(path) && p.admitsEdits()
	if announced, ok := p.theirs[path]; e == nil || p.hides(e) || ok && announced == e.Hash() || s.work.Withholds(path, e) {
		return nil
	}
	p.seq++
	r.list = append(r.list, syncproto.Announcement{Seq: p.seq, Path: path, Entry: e, Edit: edit})
	a, u := &r.list[len(r.list)-1], unacked{path: path, edit: edit, batched: p.inBatch}
	if n := s.o.Notes.Get(path); n != nil {
		a.Vacated = n.Vacated(s.tree)
	}
	// A version that waits for an open file is announced without its content, which the peer then requests.
	if a.Database = s.work.DatabaseDigest(path, e); !s.o.Waiting.Has(path, e) {
		a.Supply = s.supplyOf(p, a)
		u.inlineBytes = r.addContent(a, inline)
	}
	if u.batched {
		p.batched++
	}
	if edit {
		p.unackedEdits++
		p.editBytes += u.inlineBytes
	}
	r.count(u.inlineBytes)
	r.bytes += announceCost
	p.unacked[p.seq] = u
	p.sent.Announce(path, progress.Of(e))
	return a
}

// count charges bytes of attached file contents to the size of r, and to the peer's limits of flow control and rate.
func (r *announceRound) count(bytes int) {
	if r.p.inlineBytes < maxInline && r.p.inlineBytes+bytes >= maxInline {
		r.p.filledAt = time.Now()
	}
	r.p.inlineBytes += bytes
	r.room -= bytes
	r.bytes += bytes
}

// addContent adds the content of a small file to its announcement, if there is room, and returns its size. Unless read
// is true, only a content that is in memory is added.
func (r *announceRound) addContent(a *syncproto.Announcement, read bool) int {
	s, p, e := r.s, r.p, a.Entry
	room := 0
	if dir, _ := merkle.SplitPath(a.Path); p.takesInline() && r.bytes < r.budget && !p.mayHaveFiles(dir) {
		room = r.room
	}
	if a.Edit && !p.Indirect && e.Size > int64(room) {
		room = p.editRoom()
	}
	switch data := s.Inline.data[a.Path]; {
	case e.Kind != merkle.File || !s.folder.Rules.MaySend(a.Path):
	case s.lazy[p.ID] && e.Version.Vector.Of(p.ID) == 0: // a lazy peer is sent only files that it once wrote
	case !a.Edit && !read && p.fetchesDifference(e):
	case !a.Edit && room > 0 && s.hasCopy(p, a.Path, e):
	case len(data) > 0 && len(data) <= room:
		a.Data = data
		return len(data)
	case read && fitsInline(e) && e.Size <= int64(room) && s.catalog.CurrentDisk(a.Path).Kind == merkle.File:
		a.Data, r.loads = toLoad, true
		return int(e.Size)
	}
	return 0
}

// fitsInline reports whether a file is small enough for its bytes to go with its announcement.
func fitsInline(e *merkle.Entry) bool {
	return e.Kind == merkle.File && e.Size > 0 && e.Size <= syncproto.MaxInline
}

// toLoad is a placeholder for a content that is still to be read. sendWithContents recognizes it by being empty but not
// nil.
var toLoad = make([]byte, 0, 1)

// loadAndSend is the worker of a session that reads the small files which go with announcements, and then sends those
// announcements, in order, until ctx ends.
func (s *Manager) loadAndSend(ctx context.Context, p *Peer) {
	for {
		select {
		case <-ctx.Done():
			return
		case next := <-p.loads:
			p.transmitNotices(next.notices)
			sendWithContents(s.folder, p, next.list)
			s.loop.Post(func() {
				p.loading--
				p.loadBytes -= next.bytes
				s.Pump(p)
			})
		}
	}
}

// describe adds details to an announcement: for a directory its number of entries and its mtime, and for a file its
// block list, or the difference to the previous list, which saves the peer a round trip.
func (s *Manager) describe(p *Peer, a *syncproto.Announcement) {
	switch e := a.Entry; {
	case e.Kind == merkle.Dir:
		below := s.tree.Below(a.Path)
		a.Below = uint64(below.Files + below.Dirs + below.Symlinks)
		if info, err := s.folder.Root.Lstat(a.Path); err == nil {
			a.Hint = info.MTime
		}
	case e.Kind == merkle.File && e.Size <= merkle.MinBlock && !p.IsStore: // one block, which the file's hash verifies
	case e.Kind == merkle.File:
		list := s.catalog.UnsavedBlocks(a.Path, s.catalog.Record(a.Path), e)
		if list == nil && a.Data == nil { // the peer hashes inline bytes anyway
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
