package replica

import (
	"context"
	"time"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file connects package closetoopen to the mount and to the paths.

// Expectations are the versions that this node has been notified of, and that are not in the folder yet.
type Expectations struct{ lz *lazyFiles }

// Expectations returns them for a mount.
func (lz *lazyFiles) Expectations() Expectations { return Expectations{lz} }

// An Expected describes such a version. Its Kind is merkle.Tombstone if the path is about to be deleted.
type Expected struct {
	Placeholder
	Replaces bool // it is no edit of the file that has the name now
}

// show begins to collect the versions. The loop calls changed with the paths that are news to the mount.
func (x Expectations) show(changed func(paths []string)) {
	lz := x.lz
	lz.loop.Post(func() {
		lz.closeToOpen.Show(changed)
		lz.sessions.WantNotices()
		lz.retryAll()
	})
}

// Idle reports that nothing is expected, and that Reads need not be called.
func (x Expectations) Idle() bool { return x.lz.closeToOpen.Idle() }

// At returns the version that is expected at a path, or nil.
func (x Expectations) At(path string) *Expected {
	v := x.lz.closeToOpen.At(path)
	if v == nil {
		return nil
	}
	return &Expected{*x.lz.asShown(merkle.Attributes{Kind: v.Kind, Mode: v.Mode, Size: v.Size, MTime: v.MTime, Owner: v.Owner}), v.Replaces}
}

// In returns the kinds of the versions that are expected in a directory, by name. A git directory lists only what has
// arrived: git takes a ref that it cannot read for damage.
func (x Expectations) In(dir string) map[string]merkle.Kind {
	kinds := make(map[string]merkle.Kind)
	if u, _ := appfiles.InRepository(dir + "/"); u.Kind == appfiles.Git {
		return kinds
	}
	for name, v := range x.lz.closeToOpen.In(dir) {
		kinds[name] = v.Kind
	}
	return kinds
}

// Await returns when the version that is expected at a path is in the folder, or nobody can supply it.
func (x Expectations) Await(ctx context.Context, path string) error {
	return x.lz.closeToOpen.Await(ctx, path)
}

// Reads notes that a program opens a file for reading.
func (x Expectations) Reads(path string) { x.lz.closeToOpen.Reads(path) }

// A closeToOpenHost is lazyFiles as package closetoopen needs it.
type closeToOpenHost struct{ lz *lazyFiles }

func (h closeToOpenHost) Incoming(path string) (*merkle.Entry, bool) {
	lz := h.lz
	onRequest := lz.backlog.isMetered(path) // it arrives when a program opens it
	if in, arrives := lz.lastAnnounced(path); in != nil {
		return in.theirs, arrives || onRequest && !lz.backlog.fromAbsent(in, time.Now())
	}
	if in := lz.at(path).first(); in != nil && in.own && lz.lacksFile(path) {
		fails := lz.at(path).is(troubled) && !onRequest
		return in.theirs, !fails && !in.metWriter && lz.maySupply(in.theirs, time.Now())
	}
	return nil, false
}

func (h closeToOpenHost) Lacks(path string) bool { return h.lz.lacksFile(path) }

func (h closeToOpenHost) Accepts(path string, isDir bool) bool {
	lz := h.lz
	if _, role := appfiles.InRepository(path); role == appfiles.Data { // git relies on an object that it finds by name
		return false
	}
	return !lz.at(path).is(changedHere|onHold|unsteady) && !lz.isUnstorable(path) && !lz.mountLocks.Defers(path) && !lz.rollback.Covers(path) &&
		!lz.catalog.Skips(path, isDir)
}

func (h closeToOpenHost) Prioritize(path string) bool {
	lz := h.lz
	lz.noteOpened(path)
	lz.backlog.prioritizeAt(path)
	if b := lz.paths.openStaged(path); b != nil {
		lz.receiver.closeGroup(b)
	}
	return lz.backlog.fetcher.Canceling() || lz.paths.anyIncoming((*incoming).inProgress)
}

// noteOpened has a version that awaits its upload downloaded for a program, if it replaces another and fits the cache.
func (lz *lazyFiles) noteOpened(path string) {
	for _, in := range lz.at(path).incoming {
		if !in.want.Urgent() && lz.backlog.awaitsUpload(in, time.Now()) && lz.isNotDownloaded(path) {
			in.opened = lz.fitsDisk(in.theirs.Size) && lz.fitsCache(in.theirs.Size)
		}
	}
}
