package replica

import (
	"context"
	"maps"
	"slices"
	"time"

	"resonate/internal/engine/mount/mountlock"
	"resonate/internal/engine/state/loop"
	"resonate/internal/engine/state/pathview"
	"resonate/internal/folder/audit"
	"resonate/locking"
	"resonate/merkle"
	"resonate/pkg/appfiles"
	"resonate/watcher"
)

// This file has the methods by which the mount takes locks and waits for fsync. They forward to package mountlock,
// whose comment explains the mechanism. The file also implements mountlock.Host.

// A PathLock is the right to change some paths through the mount. When it is granted, the folder has their newest
// versions.
type PathLock = mountlock.PathLock

// HoldOptions are the options of a request for a PathLock.
type HoldOptions = mountlock.Options

// SyncLevel says which nodes must have a write before fsync returns.
type SyncLevel = mountlock.SyncLevel

// The values of SyncLevel.
const (
	ReachPeer  = mountlock.ReachPeer  // a peer has it, if one is connected and answers
	ReachLocal = mountlock.ReachLocal // it is on this disk
	ReachMost  = mountlock.ReachMost  // a majority of the voters has it
)

// The errors of Acquire.
var (
	ErrHeld   = mountlock.ErrHeld   // another node holds the lock
	ErrCutOff = mountlock.ErrCutOff // no majority can be reached, and the change must not be made without a lock

	ErrDeadlock = mountlock.ErrDeadlock // an ErrHeld: another node shares the lock, and waits for this node
	ErrArriving = mountlock.ErrArriving // a version is still on its way after HoldOptions.Brief
)

// Acquire returns when this node has the locks of all scopes, which must be sorted, and the newest versions of the
// paths in them. If no lock can be had, or its holder has gone away, it returns a PathLock that has no cluster lock. It
// fails instead if o.Guaranteed is set, or if the node is cut off and its partition policy is ReadOnly.
func (r *Replica) Acquire(ctx context.Context, scopes []locking.Scope, o HoldOptions) (*PathLock, error) {
	return r.mountLocks.Acquire(ctx, scopes, o)
}

// AwaitDeadlock returns true when a program's wait for a PathLock has caused a deadlock, and false when ctx ends.
func (r *Replica) AwaitDeadlock(ctx context.Context, describe func() (wants string, keeps []string)) bool {
	return r.mountLocks.AwaitDeadlock(ctx, describe)
}

// EndHolds releases the locks that the mount has finished with, and runs until ctx ends. For each PathLock it waits for
// the events of the writes under it, and passes it to the loop, which unlocks it once the changes are published.
func (r *Replica) EndHolds(ctx context.Context) { r.mountLocks.EndHolds(ctx) }

// Wrote makes the loop scan a file that a mount has closed.
func (r *Replica) Wrote(path string) { r.mountLocks.Wrote(path) }

// ShowIn registers the folder's mount, so that it is notified of the peers' changes.
func (r *Replica) ShowIn(m Mount) {
	r.mountLocks.ShowIn(m.Settle)
	r.mountView.registered.Store(&m)
	r.Expectations().show(m.Refresh)
}

// AwaitSyncLevel returns when the current versions of paths have reached the nodes that reach names. With ReachPeer, a
// timeout ends the wait for a slow peer without an error, because the files are on this disk.
func (r *Replica) AwaitSyncLevel(ctx context.Context, paths []string, reach SyncLevel) error {
	return r.mountLocks.AwaitSyncLevel(ctx, paths, reach)
}

// InTransfer returns those of paths for which AwaitSyncLevel has to wait for the transfer of a file's content.
func (r *Replica) InTransfer(ctx context.Context, paths []string) ([]string, error) {
	return loop.Call(ctx, r.loop, func() ([]string, error) { return r.mountLocks.InTransfer(paths), nil })
}

// AwaitsCommand reports whether a command that runs under a lock covers path. Changes there are published only when the
// command has exited.
func (r *Replica) AwaitsCommand(ctx context.Context, path string) (awaits bool) {
	return r.loop.Do(ctx, func() { awaits = r.rollback.Covers(path) || r.batches.Covers(path) }) == nil && awaits
}

// A mountLockHost implements mountlock.Host.
type mountLockHost struct{ r *Replica }

func (h mountLockHost) SharesLocks() bool { return h.r.sharesLocks() }
func (h mountLockHost) CountIncoming() int {
	return h.r.paths.count(inbound) + h.r.closeToOpen.Notices()
}
func (h mountLockHost) Expects(covers func(string) bool) bool { return h.r.closeToOpen.Any(covers) }
func (h mountLockHost) Prioritize(covers func(string) bool)   { h.r.backlog.prioritize(covers) }
func (h mountLockHost) Adopt(covers func(string) bool)        { h.r.takeEntries(covers) }
func (h mountLockHost) LacksOnlyContent(path string) bool     { return h.r.lacksOnlyContent(path) }
func (h mountLockHost) Resume(path string)                    { h.r.resume(path) }
func (h mountLockHost) DropChange(path string)                { h.r.paths.setChange(path, nil) }

func (h mountLockHost) Observe(paths ...string) {
	for _, path := range paths {
		// A program has synced, unlocked or closed the file, so it may be published even if it is still open.
		h.r.scanner.unfinished.Send(path, time.Now())
	}
	h.r.scanner.observe(watcher.Batch{Paths: paths})
}

func (h mountLockHost) CheckOut(s locking.Scope) (locking.Token, bool) { return h.r.own.CheckOut(s) }

func (h mountLockHost) Removable(path string) bool { return h.r.isRemovable(path) }

func (h mountLockHost) Announced(covers func(string) bool) func() bool {
	return h.r.closeToOpen.Announced(covers)
}

func (h mountLockHost) SkipWait(paths ...string) {
	for _, path := range paths {
		h.r.skipQuiet(path)
	}
}

func (h mountLockHost) Paths() pathview.View { return &h.r.paths }

func (h mountLockHost) OtherNames(path string, linked bool) (names []string) {
	r := h.r
	if e := r.tree.Get(path); e.Live() && linked {
		names = slices.Collect(maps.Keys(r.links.Synced[e.Link]))
	}
	if p := r.renames.PairTo(path); p != nil && r.isUnrecorded(path) && r.at(p.From).is(changedHere) {
		names = append(names, p.From)
	}
	return names
}

func (h mountLockHost) AwaitsVersion(covers func(string) bool, retried, all bool) bool {
	r, now := h.r, time.Now()
	return r.paths.any(inbound, func(path string) bool {
		p := r.at(path)
		comes := (r.paths.isInFlight(path) || p.first().uploader != nil && p.is(runnable)) && !r.backlog.fromAbsent(p.first(), now)
		if !p.coveredBy(covers) {
			return all && comes
		}
		return comes || retried && !r.applier.staysInUse(path) && !p.is(changedHere|onHold|troubled|unsteady) && !r.mountLocks.Defers(path) &&
			!r.backlog.isEmptyLogOfAbsent(path, now)
	})
}

func (h mountLockHost) Refetch(path string, unknown bool) {
	r := h.r
	r.paths.setChange(path, nil)
	r.dropDisk(path)
	if unknown {
		r.catalog.PutEntry(path, nil)
		r.markChanged(path)
	}
	r.backlog.fetchAbsent(path)
}

func (h mountLockHost) MoveAside(path string) bool {
	r := h.r
	// SQLite's -shm file has no user data, and is rebuilt. So it is removed, and gets no conflict copy.
	if appfiles.IsSharedMemory(r.root.OpenFile, path) {
		if m := r.mountView.mount(); m != nil {
			m.CutOff(path)
		}
		r.placer.Direct.RemoveSharedMemory(appfiles.Named(path).Root)
		return true
	}
	beside, err := r.applier.setAside(path, nil)
	if err != nil {
		r.problem(path, "was written under a lost lock, and cannot be saved as a conflict copy: "+err.Error(), remedyFor(err))
		return false
	}
	if m := r.mountView.mount(); m != nil {
		m.CutOff(beside)
	}
	r.dropDisk(path)
	const cause = "written under a lost lock, and since changed by another machine"
	r.log.Warn(cause+": kept as a conflict copy", "path", path, "copy", beside)
	r.audit.Add(audit.Record{Kind: audit.Conflict, Path: path, Other: beside, Cause: cause})
	return true
}

// Opens is called by the mount before it opens a file for writing. file is a read-only descriptor of that file.
// Together with Written, it lets the scanner hash only the written ranges of a large file.
func (r *Replica) Opens(file int) { r.scanner.spans.Opens(file) }

// Written is called by the mount after it has changed the bytes from start to end. The mount must call it before it
// closes the descriptor that it wrote to.
func (r *Replica) Written(file int, start, end int64) {
	r.scanner.spans.Written(file, merkle.Span{Start: start, End: end})
	r.events.Gather(mountlock.WritePause)
}
