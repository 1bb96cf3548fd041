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

// This file lists the changes that a peer's mount gets notices of, before they are announced.

// lastAnnounced returns the last version of a path that a peer has announced, or nil, and whether it arrives by itself.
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

// dirWaitsForOthers reports whether a directory above path waits for a lock or a user. What is in it then waits too.
func (lz *lazyFiles) dirWaitsForOthers(path string) bool {
	for dir := dirOf(path); dir != ""; dir = dirOf(dir) {
		if p := lz.at(dir); p.is(changedHere|onHold) && lz.waitsForOthers(dir, p) {
			return true
		}
	}
	return false
}

// waitsForOthers reports whether the change of a path waits for more than this node's own work.
func (lz *lazyFiles) waitsForOthers(path string, p *pathState) bool {
	awaited := lz.backlog.lockAwaited(path)
	return awaited != 0 && awaited != reconcile.ForNewest || p.is(onHold|unsteady)
}

// unannounced yields the notices of the changes that are on their way to p, from this node or through it.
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

// forwardedTo returns the incoming version of a path that this node is about to apply, and then to announce to p.
func (lz *lazyFiles) forwardedTo(p *peer, path string) *merkle.Entry {
	in, arrives := lz.lastAnnounced(path)
	if !arrives || slices.Contains(in.from, p) || lz.at(path).is(unpublished) || lz.mountLocks.Defers(path) {
		return nil
	}
	return in.theirs
}

// unpublishedSoon yields the notices of the changes that programs have completed, and that wait for nothing but this
// node's own work. One that waits for a lock has none: the lock's holder would wait for it.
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

// noticeAt returns the notice of the newest such change of a path.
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

// noticeOfRead returns the notice of a new directory, or of a file that a program has changed and closed.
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
