package replica

import (
	"context"
	"time"

	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// A mount shows a peer's version as soon as this node has heard of it, and makes a program that opens the file wait for
// its arrival. Package closetoopen explains these expected versions. This file gives the mount access to them, and
// answers that package's questions about the incoming versions.

// Expectations gives a mount access to the expected versions: those that this node has heard of, and that are not in
// the folder yet.
type Expectations struct{ lz *lazyFiles }

// Expectations gives access to the versions that this node has heard of, and that are not in the folder yet.
func (lz *lazyFiles) Expectations() Expectations { return Expectations{lz} }

// An Expected describes a peer's version that this node has heard of, and that is not in the folder yet. Its Kind is
// merkle.Tombstone if the path is about to be deleted.
type Expected struct {
	Placeholder
	// Replaces is true if the version is another file than the one that has the name now, and not an edit of it.
	Replaces bool
}

// show starts to track the versions that are on their way (expected), and asks the peers for advance notice of their
// changes. The loop calls changed with the paths whose expected version has changed.
func (x Expectations) show(changed func(paths []string)) {
	lz := x.lz
	lz.loop.Post(func() {
		lz.closeToOpen.Show(changed)
		lz.sessions.WantNotices()
		lz.retryAll()
	})
}

// Idle reports that no peer's version is on its way, and that Reads need not be called.
func (x Expectations) Idle() bool { return x.lz.closeToOpen.Idle() }

// At returns the peer's version that is on its way to a path, or nil.
func (x Expectations) At(path string) *Expected {
	v := x.lz.closeToOpen.At(path)
	if v == nil {
		return nil
	}
	return &Expected{*x.lz.placeholderOf(merkle.Attributes{Kind: v.Kind, Mode: v.Mode, Size: v.Size, MTime: v.MTime, Owner: v.Owner}), v.Replaces}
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

// Reads records that a program opens a file for reading. If the program gets an outdated version, its next save counts
// as concurrent with the newer one.
func (x Expectations) Reads(path string) { x.lz.closeToOpen.Reads(path) }

// A closeToOpenHost implements closetoopen.Host.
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
	// On a lazy node, a newer version may be waiting outside the tree until a second machine stores it. A program now
	// wants it, so this node downloads it if it fits.
	for _, in := range lz.at(path).incoming {
		if !in.want.Urgent() && lz.backlog.awaitsUpload(in, time.Now()) && lz.isNotDownloaded(path) {
			in.opened = lz.fitsDisk(in.theirs.Size) && lz.fitsCache(in.theirs.Size)
		}
	}
	lz.backlog.prioritizeAt(path)
	if b := lz.paths.openStaged(path); b != nil {
		lz.receiver.closeGroup(b)
	}
	return lz.backlog.fetcher.Canceling() || lz.paths.anyIncoming((*incoming).inProgress)
}
