package fusefs

import (
	"context"
	"time"
)

// A View is the interface through which the replica calls the mount.
type View interface {
	// Settle returns when the kernel's cache shows all changes that the folder had at the call.
	Settle(ctx context.Context)
	// Locks lists what programs of this machine have locked by flock and fcntl.
	Locks() []Locked
	// MarkLocked replaces the list of what other machines have locked, which is shown as read-only: single paths, and
	// directories with all that is below them. The directory "" is the folder.
	MarkLocked(paths, trees []string)
	// Refresh is called with the paths at which a peer's version is newly expected, has changed, or will not arrive.
	// The mount invalidates the kernel's cache of them. It does not block.
	Refresh(paths []string)
	Editor
	Cache
	Users
}

// Editor is the part of a View by which open files follow edits in place.
type Editor interface {
	// Edit is called before the file at temp replaces the one at path, as its next content, or as the same content
	// under a new name. The caller must call done right after the swap, and say whether it has happened.
	Edit(path, temp string) (done func(swapped bool))
	// CutOff is called when the file at path has become a conflict copy, because a program's lock on it was lost.
	// Programs that have it open would take it for the file that has its old name, so they get errors from now on.
	CutOff(path string)
	// EditMade is Edit for a peer's next content, which was finished between from and until. That distinguishes the
	// programs which had the file open before the edit from those which opened it while the edit was on its way.
	EditMade(path, temp string, from, until time.Time) (done func(swapped bool))
	// EditRemote is called before a file that is not downloaded gets a peer's edit in place, with the new attributes.
	EditRemote(path string, mode uint32, size, mtime int64, from, until time.Time)
	// ReplaceRemote is called before another file gets the name of a file that is not downloaded.
	ReplaceRemote(path string)
}

// Cache is the part of a View that hides downloads and evictions from programs. Its methods never call the folder.
type Cache interface {
	// Download is called just before a downloaded file is moved to its path. The caller must call done right
	// afterwards, and say whether the file is in place.
	Download(path string) (done func(placed bool))
	// Evict calls evict, which takes the file off the disk, unless a program needs the file. Both report whether it is
	// gone.
	Evict(path string, evict func() bool) bool
	// RemoteMoved is called when a file that is not downloaded has been renamed, here or by a peer.
	RemoteMoved(from, to string, mode uint32, size, mtime int64)
}

// Users is the part of a View that knows how programs use the files.
type Users interface {
	// IsOpen reports whether a program has the downloaded file at path open in the mount.
	IsOpen(path string) bool
	// HasLock reports whether a program has locked a path for which covers returns true.
	HasLock(covers func(path string) bool) bool
	// OpenUnlocked reports whether a program that uses no lock has the file at path open for writing.
	OpenUnlocked(path string) bool
	// CloseLocked closes the mount's idle descriptor for writes to path, if all programs that write the file use locks.
	// It reports whether it did. The next write opens another descriptor.
	CloseLocked(path string) bool
	// Rewrites reports whether a program is rewriting a file, as in "command >file", so that it must not be sent yet.
	// inode is the file's number on disk. When the rewrite ends, the mount calls the done function of the latest call.
	Rewrites(inode uint64, done func()) bool
}

// Locked is a file that a program has locked, or a part of it.
type Locked struct {
	Path      string
	Program   string // the program and its process
	User      string
	Exclusive bool
	Since     time.Time
}
