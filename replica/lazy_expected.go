package replica

import (
	"context"
	"iter"
	"slices"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/syncproto"
)

// This file connects package expected to the mount and to the paths, and lists the changes that peers get notices of.

// Expectations are the versions that this node has been told of, and that are not in the folder yet.
type Expectations struct{ r *Replica }

// Expectations returns them for a mount.
func (r *Replica) Expectations() Expectations { return Expectations{r} }

// An Expected describes such a version. Its Kind is merkle.Tombstone if the path is about to be deleted.
type Expected struct {
	Elsewhere
	Replaces bool // it is no edit of the file that has the name now
}

// Show begins to collect the versions. The loop calls changed with the paths that are news to the mount.
func (x Expectations) Show(changed func(paths []string)) {
	r := x.r
	r.loop.Post(func() {
		r.expected.Show(changed)
		r.sessions.WantNotices()
		r.retryAll()
	})
}

// Idle reports that nothing is expected, and that Reads need not be called.
func (x Expectations) Idle() bool { return x.r.expected.Idle() }

// At returns the version that is expected at a path, or nil.
func (x Expectations) At(path string) *Expected {
	v := x.r.expected.At(path)
	if v == nil {
		return nil
	}
	return &Expected{*x.r.asShown(merkle.Attributes{Kind: v.Kind, Mode: v.Mode, Size: v.Size, MTime: v.MTime, Owner: v.Owner}), v.Replaces}
}

// In returns the kinds of the versions that are expected in a directory, by name.
func (x Expectations) In(dir string) map[string]merkle.Kind {
	kinds := make(map[string]merkle.Kind)
	for name, v := range x.r.expected.In(dir) {
		kinds[name] = v.Kind
	}
	return kinds
}

// Await returns when the version that is expected at a path is in the folder, or nobody can supply it.
func (x Expectations) Await(ctx context.Context, path string) error {
	return x.r.expected.Await(ctx, path)
}

// Reads notes that a program opens a file for reading.
func (x Expectations) Reads(path string) { x.r.expected.Reads(path) }

// An expectedHost is a replica as package expected needs it.
type expectedHost struct{ r *Replica }

func (h expectedHost) Incoming(path string) (*merkle.Entry, bool) {
	r := h.r
	if in, arrives := r.lastAnnounced(path); in != nil {
		return in.theirs, arrives
	}
	if in := r.at(path).first(); in != nil && in.own && r.lacksFile(path) {
		return in.theirs, !r.at(path).is(troubled) && !in.metWriter && r.maySupply(in.theirs, time.Now())
	}
	return nil, false
}

func (h expectedHost) Lacks(path string) bool { return h.r.lacksFile(path) }

func (h expectedHost) Accepts(path string, isDir bool) bool {
	r := h.r
	return !r.at(path).is(changedHere|onHold|unsteady) && !r.isShelved(path) && !r.mountLocks.Defers(path) && !r.rollback.Covers(path) &&
		!r.catalog.Skips(path, isDir)
}

func (h expectedHost) Hurry(path string) bool {
	r := h.r
	r.noteOpened(path)
	r.hurryAt(path)
	if b := r.openStaged(path); b != nil {
		r.closeGroup(b)
	}
	return r.fetcher.Canceling() || r.anyIncoming((*incoming).underWay)
}

// lastAnnounced returns the last version of a path that a peer has announced, or nil, and whether it arrives by itself.
func (r *Replica) lastAnnounced(path string) (last *incoming, arrives bool) {
	queue := r.at(path).incoming
	if len(queue) == 0 {
		return nil, false
	}
	first, last := queue[0], queue[len(queue)-1]
	if last.own || last.forgottenBy != nil {
		return nil, false
	}
	now := time.Now()
	return last, !r.at(path).is(troubled) && !first.metWriter && !r.fromAbsent(last, now) && !r.isEmptyLogOfAbsent(path, now)
}

// dirWaitsForOthers reports whether a directory above path waits for a lock or a user. What is in it then waits too.
func (r *Replica) dirWaitsForOthers(path string) bool {
	for dir := dirOf(path); dir != ""; dir = dirOf(dir) {
		if p := r.at(dir); p.is(changedHere|onHold) && r.waitsForOthers(dir, p) {
			return true
		}
	}
	return false
}

// waitsForOthers reports whether the change of a path waits for more than this node's own work.
func (r *Replica) waitsForOthers(path string, p *pathState) bool {
	awaited := r.lockAwaited(path)
	return awaited != 0 && awaited != reconcile.ForNewest || p.is(onHold|unsteady)
}

// unannounced yields the notices of the changes that are on their way to p, from this node or through it.
func (r *Replica) unannounced(p *peer) iter.Seq[syncproto.Notice] {
	return func(yield func(syncproto.Notice) bool) {
		for n := range r.expected.ToRelay(p) {
			if !r.at(n.Path).is(unpublished) && !n.In(r.forwardedTo(p, n.Path)) && !yield(n) {
				return
			}
		}
		for path := range r.paths.with(inbound) {
			if e := r.forwardedTo(p, path); e != nil && !yield(syncproto.NoticeOf(path, e)) {
				return
			}
		}
		for n := range r.unpublishedSoon() {
			if !yield(n) {
				return
			}
		}
	}
}

// forwardedTo returns the incoming version of a path that this node is about to apply, and then to announce to p.
func (r *Replica) forwardedTo(p *peer, path string) *merkle.Entry {
	in, arrives := r.lastAnnounced(path)
	if !arrives || slices.Contains(in.from, p) || r.at(path).is(unpublished) || r.mountLocks.Defers(path) {
		return nil
	}
	return in.theirs
}

// unpublishedSoon yields the notices of the changes that programs have completed, and that wait for nothing but this
// node's own work. One that waits for a lock has none: the lock's holder would wait for it.
func (r *Replica) unpublishedSoon() iter.Seq[syncproto.Notice] {
	return func(yield func(syncproto.Notice) bool) {
		if r.o.Mode == Receive || r.permits.LastState() == reconcile.LocksCutOff {
			return
		}
		for _, p := range r.paths.with(beingRead) {
			if n, ok := r.noticeAt(p); ok && !yield(n) {
				return
			}
		}
		for _, p := range r.paths.with(changedHere) {
			if p.is(beingRead) {
				continue
			}
			if n, ok := r.noticeAt(p); ok && !yield(n) {
				return
			}
		}
	}
}

// noticeAt returns the notice of the newest such change of a path.
func (r *Replica) noticeAt(p *pathState) (n syncproto.Notice, ok bool) {
	if r.waitsForOthers(p.path, p) {
		return n, false
	}
	if p.is(beingRead) {
		n, ok = r.noticeOfRead(p.path, p.hashing)
	}
	if c := p.change; !ok && c != nil && !c.scan && !c.asked {
		return r.noticeOfChange(c), true
	}
	return n, ok
}

// noticeOfRead returns the notice of a new directory, or of a file that a program has changed and closed.
func (r *Replica) noticeOfRead(path string, h *hashState) (n syncproto.Notice, ok bool) {
	if h.dir != nil {
		return syncproto.Notice{Path: path, Kind: merkle.Dir}, r.catalog.Scanned()
	}
	info, recorded := h.info, r.catalog.CurrentDisk(path)
	if !h.event || info.Kind != beneath.File || folder.SameDisk(recorded, info) {
		return n, false
	}
	instant := info.Size <= inlineData && !h.again // it is published in a moment, also if it is still open
	h.closed = h.closed || instant || !r.busyWriting(path)
	return syncproto.Notice{
		Path: path, Kind: merkle.File, Mode: info.Mode, Size: info.Size, MTime: info.MTime, Owner: r.folder.OwnerName(info),
		Replaces: recorded.Inode != info.Inode,
	}, h.closed
}

func (r *Replica) noticeOfChange(c *change) syncproto.Notice {
	a := c.attrs
	if a == nil {
		return syncproto.Notice{Path: c.path, Kind: merkle.Tombstone}
	}
	return syncproto.Notice{
		Path: c.path, Kind: a.Kind, Mode: a.Mode, Size: a.Size, MTime: a.MTime, Owner: a.Owner,
		Replaces: r.catalog.CurrentDisk(c.path).Inode != c.disk.Inode,
	}
}

// owesNotices reports whether a peer's mount has to hear of a change that is not published yet.
func (r *Replica) owesNotices() bool {
	if r.sessions.SendsNotices() {
		for range r.unpublishedSoon() {
			return true
		}
	}
	return false
}

// noteOpened has a version that awaits its upload downloaded for a program, if it replaces another and fits the cache.
func (r *Replica) noteOpened(path string) {
	for _, in := range r.at(path).incoming {
		if !in.want.Hurried() && r.awaitsUpload(in, time.Now()) && r.isNotDownloaded(path) {
			in.opened = r.fitsDisk(in.theirs.Size) && r.fitsCache(in.theirs.Size)
		}
	}
}
