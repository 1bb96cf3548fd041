package replica

import (
	"cmp"
	"errors"
	"time"

	"resonate/internal/engine/peers/blockserver"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// This file finds the files whose contents peers ask for. Package blockserver sends the bytes.

// A blocksHost implements blockserver.Host.
type blocksHost struct{ r *Replica }

func (h blocksHost) MayUndo(path string) bool { return h.r.rollback.Covers(path) }

func (h blocksHost) Paths() pathview.View { return &h.r.paths }
func (h blocksHost) Watch()               { h.r.events.Watch() }

func (h blocksHost) ReadAgain(path string) bool {
	if h.r.at(path).is(unpublished) {
		return false
	}
	h.r.scanner.markForReading(path)
	return true
}

// MayOffer reports whether peers may begin to fetch a file that is still being hashed. It must be new, and must not
// look like a rename, a copy of a synced file, or a temporary copy of an ignored file.
func (h blocksHost) MayOffer(path string, info safefs.Info) bool {
	r := h.r
	moved := r.renames.HasLeft(info.Inode)
	return !r.unclean && r.o.Mode != Receive && !moved && !r.tree.Get(path).Live() && len(r.at(path).incoming) == 0 &&
		!r.contents.HasSize(info.Size) && !r.unpacking.MayBeCopy(path, time.Unix(0, info.CTime), time.Now())
}

// Locate returns the file that has the content which the peer to wants for path. It tries a version that waits for an
// open file to be closed, then the synced file, and then the result of an earlier Search. mustFlush is true if the peer
// downloads files on demand and wrote this version itself: it may free its own copy next, so this one must be durable.
func (h blocksHost) Locate(to *peer, path string, content merkle.Hash) (at blockserver.Location, has, mustFlush bool) {
	r := h.r
	at.Path = path
	if at.File, _ = r.waiting.Content(path, content); at.File != "" {
		return at, true, false
	}
	e := r.tree.Get(path)
	if has = e.Live() && e.Kind == merkle.File && e.Content == content; has {
		at.File, has = r.unstorable.ContentAt(path, e)
		mustFlush = r.lazy[to.ID] && e.Version.Origin().Node == to.ID && r.flusher != nil &&
			time.Since(time.Unix(0, r.catalog.CurrentDisk(path).CTime)) < writeBackTime
	}
	if c := r.at(path).change; has && c != nil && c.destroysContent(e) {
		to.NoteMissed(path)
		has = false
	}
	if held := r.at(path).held; has && held.staysHeld() && held.destroysContent(e) {
		has = held.attrs != nil && held.attrs.Size > e.Size // it may only have been appended to
	}
	if e != nil && e.Content != content { // the peer asks for a replaced version, perhaps replaced by its own
		r.sessions.Reannounce(to, path, false)
	}
	// The peer asks for a version whose tombstone is already dropped, so no announcement can cancel it. The root can,
	// but is normally sent only after the peer's acknowledgement, which waits for this content.
	if e == nil && to.HasUnsent() && to.Root == r.tree.Root().State {
		r.sessions.SendRoot(to)
	}
	if !has && e.Live() && e.Content == content {
		r.mountView.fetchFor(to, path)
	}
	if found, ok := r.search.searched[searchedFor{to.ID, content}]; !has && ok {
		current := r.tree.Get(found.File)
		at, has = found, folder.IsOurs(found.File) || current.Live() && current.Content == content
	}
	return at, has, mustFlush
}

// Search looks for a content under any name, and then in the history if the peer may read that. It remembers the result
// for Locate. If the content is only in this node's tree and not downloaded, it starts to fetch it for the peer.
func (h blocksHost) Search(to *peer, path string, content merkle.Hash, size int64) error {
	r, at, outcome := h.r, blockserver.Location{}, syncproto.ErrGone
	if r.search.noSearch {
		return nil
	}
	isCurrent := false
	err := r.loop.Do(r.ctx, func() {
		e := r.tree.Get(path)
		isCurrent = e.Live() && e.Content == content
		at, outcome = r.backlog.findContent(path, content, size)
	})
	if err == nil && at.File == "" && !to.Guest && (isCurrent || r.restorer.MaySearch(r.asker(to), path, content)) {
		at.File, at.Path, _ = r.history.Find(r.ctx, size, content)
	}
	if err = errors.Join(err, r.ctx.Err()); err != nil || at.File == "" {
		r.loop.Post(func() { r.mountView.noteSeeker(to, path, content) })
		return cmp.Or(err, outcome)
	}
	return r.loop.Do(r.ctx, func() {
		if r.search.searched == nil || len(r.search.searched) >= maxSearched {
			r.search.searched = make(map[searchedFor]blockserver.Location)
		}
		r.search.searched[searchedFor{to.ID, content}] = at
	})
}

// writeBackTime is the time after which the kernel has written a change to disk without a flush.
const writeBackTime = time.Minute
