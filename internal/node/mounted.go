package node

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"time"

	"resonate/fusefs"
	"resonate/internal/engine/replica"
	"resonate/internal/folder/statefile"
	"resonate/locking"
	"resonate/pkg/timers"
)

// A MountedFolder is the folder as its mount sees it.
type MountedFolder struct {
	n     *Node
	reach replica.SyncLevel // how far fsync waits

	marker fusefs.View // nil: the mount does not show other nodes' locks
}

var _ fusefs.Folder = (*MountedFolder)(nil)

// Mounted returns the folder for a mount.
func (n *Node) Mounted(reach replica.SyncLevel) *MountedFolder {
	return &MountedFolder{n: n, reach: reach}
}

// Run releases the locks that the mount no longer uses, and shows it those of other nodes, until ctx is done.
func (f *MountedFolder) Run(ctx context.Context) {
	var parts sync.WaitGroup
	defer parts.Wait()
	if f.marker != nil {
		parts.Go(func() { f.n.locks.WatchOthers(ctx, f.markLocked) })
	}
	if f.n.lockService != nil {
		parts.Go(func() {
			for timers.Sleep(ctx, timers.UntilTick(renewEvery)) == nil {
				f.n.lockService.Probe()
			}
		})
	}
	f.n.replica.EndHolds(ctx)
}

// renewEvery is how often a node with a mount renews its lease on locks. While the leader does not answer, programs
// wait for as long as the lease is valid, so most of it should be left when an outage begins.
const renewEvery = 5 * time.Second

// Acquire implements fusefs.Folder.
func (f *MountedFolder) Acquire(ctx context.Context, c fusefs.Claim) (fusefs.PathLock, error) {
	kind := locking.OnePath
	if c.Below {
		kind = locking.Tree
	}
	var scopes []locking.Scope
	for _, p := range c.Paths {
		scopes = append(scopes, locking.Scope{Kind: kind, Path: p})
	}
	slices.SortFunc(scopes, locking.Scope.Compare)
	h, err := f.n.replica.Acquire(ctx, slices.Compact(scopes), replica.HoldOptions{
		Guaranteed: c.Guaranteed, Shared: c.Shared, Linked: c.Linked, Dir: c.Dir, Wait: c.Wait, Owner: c.Owner,
		Entry: c.Entry, Removes: c.Removes, Shallow: c.Shallow, Brief: c.Brief,
	})
	if err != nil {
		return nil, holdError(err)
	}
	return mountHold{h, f}, nil
}

var _ fusefs.DeadlockDetector = (*MountedFolder)(nil)

// AwaitDeadlock implements fusefs.DeadlockDetector.
func (f *MountedFolder) AwaitDeadlock(ctx context.Context, describe func() (string, []string)) bool {
	return f.n.replica.AwaitDeadlock(ctx, describe)
}

// holdError converts the replica's error for a lock request into the one that package fusefs defines.
func holdError(err error) error {
	switch {
	case errors.Is(err, replica.ErrDeadlock):
		return fusefs.ErrDeadlock
	case errors.Is(err, replica.ErrHeld):
		return fusefs.ErrHeld
	case errors.Is(err, replica.ErrArriving):
		return fusefs.ErrArriving
	case errors.Is(err, replica.ErrCutOff):
		return fusefs.ErrCutOff
	}
	return err
}

// Opens implements fusefs.Folder.
func (f *MountedFolder) Opens(file int) { f.n.replica.Opens(file) }

// Written implements fusefs.Folder.
func (f *MountedFolder) Written(file int, start, end int64) { f.n.replica.Written(file, start, end) }

// MakeRoom implements fusefs.Folder.
func (f *MountedFolder) MakeRoom(ctx context.Context, size int64, cause error) bool {
	return f.n.replica.MakeRoom(ctx, size, cause)
}

// Wrote implements fusefs.Folder.
func (f *MountedFolder) Wrote(path string) { f.n.replica.Wrote(path) }

// Sync implements fusefs.Folder.
func (f *MountedFolder) Sync(ctx context.Context, paths []string) error {
	if paths = f.sendable(ctx, paths, f.n.replica.AwaitsCommand); len(paths) == 0 {
		return nil
	}
	return f.n.replica.AwaitSyncLevel(ctx, paths, f.reach)
}

// sendable returns the paths that an fsync has to wait for. It omits those for which waits returns true, because they
// are not sent until a command that runs under a lock has ended.
func (f *MountedFolder) sendable(ctx context.Context, paths []string, waits func(context.Context, string) bool) []string {
	if f.reach == replica.ReachLocal {
		return paths
	}
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return waits(ctx, path) })
}

// SetView implements fusefs.Folder.
func (f *MountedFolder) SetView(in fusefs.View) {
	f.n.replica.ShowIn(in)
	if f.n.locks != nil {
		f.n.locks.UseMount(in)
		f.marker = in
	}
}

// A mountHold adapts the replica's lock on some paths to fusefs.Section.
type mountHold struct {
	*replica.PathLock
	folder *MountedFolder
}

var _ fusefs.Section = mountHold{}

// Release returns at once, and the lock stays until the changes under it are published. mountlock/release.go lists the
// steps and their timeouts.
func (h mountHold) Release() { h.End() }

func (h mountHold) KeepPrivate(created time.Time) error {
	return holdError(h.PathLock.KeepPrivate(created))
}

func (h mountHold) CheckWritable() error { return holdError(h.PathLock.CheckWritable()) }

func (h mountHold) Share(owner string, since time.Time) fusefs.PathLock {
	if shared := h.PathLock.Share(owner, since); shared != nil {
		return mountHold{shared, h.folder}
	}
	return nil
}

func (h mountHold) Sync(ctx context.Context, paths []string) error {
	if paths = h.folder.sendable(ctx, paths, h.folder.n.replica.Withheld); len(paths) == 0 {
		return nil
	}
	return h.PathLock.Sync(ctx, paths, h.folder.reach)
}

// InodesFile returns the path of the file that keeps inode numbers between mounts (fusefs.Options.Inodes).
func (f *MountedFolder) InodesFile() string { return statefile.Inodes.Path(f.n.replica.State()) }

// LockersFile returns the path of the file that lists the processes with locks in the mount (fusefs.Options.Lockers).
func (f *MountedFolder) LockersFile() string {
	return statefile.MountLockers.Path(f.n.replica.State())
}

// RemoteAt implements fusefs.RemoteFiles.
func (f *MountedFolder) RemoteAt(path string) *fusefs.RemoteFile {
	e := f.n.replica.Elsewhere(path)
	if e == nil {
		return nil
	}
	return remoteFile(e)
}

func remoteFile(e *replica.Placeholder) *fusefs.RemoteFile {
	remote := &fusefs.RemoteFile{Mode: e.Mode, UID: e.UID, GID: e.GID, Size: e.Size, MTime: e.MTime, Xattrs: make(map[string][]byte, len(e.Xattrs))}
	for _, x := range e.Xattrs {
		remote.Xattrs[x.Name] = x.Value
	}
	return remote
}

// RemoteIn implements fusefs.RemoteFiles.
func (f *MountedFolder) RemoteIn(dir string) []string {
	if dir == "." {
		dir = ""
	}
	return f.n.replica.ElsewhereIn(dir)
}

// RemoteBelow implements fusefs.RemoteFiles.
func (f *MountedFolder) RemoteBelow(dir string) bool { return f.n.replica.ElsewhereBelow(dir) }

// State implements fusefs.RemoteFiles.
func (f *MountedFolder) State(path string) string {
	if path == "." {
		path = ""
	}
	return f.n.replica.ContentLocation(path)
}

// Used implements fusefs.RemoteFiles.
func (f *MountedFolder) Used(path string) { f.n.replica.Used(path) }

// Fetch implements fusefs.RemoteFiles.
func (f *MountedFolder) Fetch(ctx context.Context, path string) error {
	return f.n.replica.Fetch(ctx, path)
}

// FetchAhead implements fusefs.RemoteFiles. The File of its result is nil if the file does not fit here.
func (f *MountedFolder) FetchAhead(ctx context.Context, path string) (fusefs.PartialFile, error) {
	c, err := f.n.replica.FetchAhead(ctx, path)
	if c == nil {
		return nil, err
	}
	return c, nil
}

// EmptyRemote implements fusefs.RemoteFiles.
func (f *MountedFolder) EmptyRemote(path string) error {
	_, err := f.n.replica.EmptyElsewhere(path)
	return err
}

// TruncateRemote implements fusefs.RemoteFiles.
func (f *MountedFolder) TruncateRemote(ctx context.Context, path string, size int64, ready func() error) error {
	return f.n.replica.ShortenElsewhere(ctx, path, size, ready)
}

// RemoveRemote implements fusefs.RemoteFiles.
func (f *MountedFolder) RemoveRemote(path string) error {
	was, err := f.n.replica.RemoveElsewhere(path)
	if err == nil && !was {
		return syscall.ENOENT
	}
	return err
}

// WouldIgnore implements fusefs.RemoteFiles.
func (f *MountedFolder) WouldIgnore(from, to string) bool { return f.n.replica.WouldIgnore(from, to) }

// Move implements fusefs.RemoteFiles.
func (f *MountedFolder) Move(ctx context.Context, from, to string) error {
	return holdError(f.n.replica.RenameOver(ctx, from, to))
}

// Exchange implements fusefs.RemoteFiles.
func (f *MountedFolder) Exchange(ctx context.Context, a, b, via string) error {
	return holdError(f.n.replica.Exchange(ctx, a, b, via))
}

// SetRemoteAttrs implements fusefs.RemoteFiles.
func (f *MountedFolder) SetRemoteAttrs(path string, mode *uint32, mtime *int64) bool {
	return f.n.replica.SetElsewhere(path, mode, mtime)
}
