package replica

import (
	"iter"
	"slices"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/syncproto"
)

// A notice tells a peer's mount that a path is changing, before this node can announce the version. Hashing a large
// file takes long, and without a notice a program on the peer would read the old file meanwhile. This file lists the
// changes that get a notice. Package closetoopen explains what the peer does with them.
//
// A program on the peer blocks until a noticed version arrives. So only changes that will be announced without
// anybody's help get a notice.

// lastAnnounced returns the last version of a path that a peer has announced, or nil. arrives is false if that version
// is stuck: it has a problem, waits for a program, or comes from an absent peer.
func (lz *lazyFiles) lastAnnounced(path string) (last *incoming, arrives bool) {
	queue := lz.at(path).incoming
	if len(queue) == 0 {
		return nil, false
	}
	first, last := queue[0], queue[len(queue)-1]
	if last.own || last.forgottenBy != nil {
		return nil, false
	}
	now := time.Now()
	return last, !lz.at(path).is(troubled) && !first.metWriter && !lz.backlog.fromAbsent(last, now) && !lz.backlog.isEmptyLogOfAbsent(path, now)
}

// dirWaitsForOthers reports whether the change of a directory above path waits for a lock or a user. The changes inside
// that directory then wait too.
func (lz *lazyFiles) dirWaitsForOthers(path string) bool {
	for dir := dirOf(path); dir != ""; dir = dirOf(dir) {
		if p := lz.at(dir); p.is(changedHere|onHold) && lz.waitsForOthers(dir, p) {
			return true
		}
	}
	return false
}

// waitsForOthers reports whether the local change of a path waits for a lock, for approval, or for a program that keeps
// changing the file.
func (lz *lazyFiles) waitsForOthers(path string, p *pathState) bool {
	awaited := lz.backlog.lockAwaited(path)
	return awaited != 0 && awaited != reconcile.ForNewest || p.is(onHold|unsteady)
}

// unannounced yields the notices for p: those of other peers that this node relays, those of incoming versions that it
// will forward, and those of its own unpublished changes.
func (lz *lazyFiles) unannounced(p *peer) iter.Seq[syncproto.Notice] {
	return func(yield func(syncproto.Notice) bool) {
		for n := range lz.closeToOpen.ToRelay(p) {
			if !lz.at(n.Path).is(unpublished) && !n.In(lz.forwardedTo(p, n.Path)) && !yield(n) {
				return
			}
		}
		for path := range lz.paths.with(inbound) {
			if e := lz.forwardedTo(p, path); e != nil && !yield(syncproto.NoticeOf(path, e)) {
				return
			}
		}
		for n := range lz.unpublishedSoon() {
			if !yield(n) {
				return
			}
		}
	}
}

// forwardedTo returns the incoming version of a path that this node is about to apply and then announce to p, or nil.
func (lz *lazyFiles) forwardedTo(p *peer, path string) *merkle.Entry {
	in, arrives := lz.lastAnnounced(path)
	if !arrives || slices.Contains(in.from, p) || lz.at(path).is(unpublished) || lz.mountLocks.Defers(path) {
		return nil
	}
	return in.theirs
}

// unpublishedSoon yields the notices of the local changes that programs have completed, and that wait only for this
// node's own work. A change that waits for a lock gets none: the lock's holder would wait for the change, which is a
// deadlock.
func (lz *lazyFiles) unpublishedSoon() iter.Seq[syncproto.Notice] {
	return func(yield func(syncproto.Notice) bool) {
		if lz.o.Mode == Receive || lz.publishLocks.LastState() == reconcile.LocksCutOff {
			return
		}
		for _, p := range lz.paths.with(beingRead) {
			if n, ok := lz.noticeAt(p); ok && !yield(n) {
				return
			}
		}
		for _, p := range lz.paths.with(changedHere) {
			if p.is(beingRead) {
				continue
			}
			if n, ok := lz.noticeAt(p); ok && !yield(n) {
				return
			}
		}
	}
}

// noticeAt returns the notice of the newest local change at a path, if it gets one. A read in progress is newer than a
// change that was already found.
func (lz *lazyFiles) noticeAt(p *pathState) (n syncproto.Notice, ok bool) {
	if lz.waitsForOthers(p.path, p) {
		return n, false
	}
	if p.is(beingRead) {
		n, ok = lz.noticeOfRead(p.path, p.hashing)
	}
	if c := p.change; !ok && c != nil && c.trigger == changecheck.ByEvent && !c.asked {
		return lz.noticeOfChange(c), true
	}
	return n, ok
}

// noticeOfRead returns the notice of a path that is being read, if it is a new directory, or a file that a program has
// changed and closed.
func (lz *lazyFiles) noticeOfRead(path string, h *hashState) (n syncproto.Notice, ok bool) {
	if h.dir != nil {
		return syncproto.Notice{Path: path, Kind: merkle.Dir}, lz.catalog.Scanned()
	}
	info, recorded := h.info, lz.catalog.CurrentDisk(path)
	if h.trigger == changecheck.ByScan || info.Kind != safefs.File || folder.SameDisk(recorded, info) {
		return n, false
	}
	instant := info.Size <= inlineData && !h.again // it is published in a moment, also if it is still open
	h.closed = h.closed || instant || !lz.busyWriting(path)
	return syncproto.Notice{
		Path: path, Kind: merkle.File, Mode: info.Mode, Size: info.Size, MTime: info.MTime, Owner: lz.folder.OwnerName(info),
		Replaces: recorded.Inode != info.Inode,
	}, h.closed
}

func (lz *lazyFiles) noticeOfChange(c *change) syncproto.Notice {
	a := c.attrs
	if a == nil {
		return syncproto.Notice{Path: c.path, Kind: merkle.Tombstone}
	}
	return syncproto.Notice{
		Path: c.path, Kind: a.Kind, Mode: a.Mode, Size: a.Size, MTime: a.MTime, Owner: a.Owner,
		Replaces: lz.catalog.CurrentDisk(c.path).Inode != c.disk.Inode,
	}
}

// owesNotices reports whether a peer's mount has to hear of a change that is not published yet.
func (lz *lazyFiles) owesNotices() bool {
	if lz.sessions.SendsNotices() {
		for range lz.unpublishedSoon() {
			return true
		}
	}
	return false
}
