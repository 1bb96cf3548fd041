package fusefs

import (
	"context"
	"time"
)

// A View is a mount as the folder sees it.
type View interface {
	// Settle returns when the mount shows all that has changed in the folder by then.
	Settle(ctx context.Context)
	// Locks lists what programs of this machine have locked by flock and fcntl.
	Locks() []Locked
	// MarkLocked replaces the list of what other machines have locked, which is shown as read-only: single paths, and
	// directories with all that is below them. The directory "" is the folder.
	MarkLocked(paths, trees []string)
	// Refresh is called with the paths for which the answers of Arrivals have changed, other than by the version's
	// arrival. It does not block.
	Refresh(paths []string)
	Editor
	Cache
	Users
}

// Editor is the part of a View by which open files follow edits in place.
type Editor interface {
	// Edit is called before the file at temp replaces the one at path. It holds the next content, or the same content
	// under a new name. done must be called at once, with whether the swap has happened.
	Edit(path, temp string) (done func(swapped bool))
	// CutOff is called when the file at path has become the conflict copy of a lost lock. Programs that have it open
	// would take it for the file that has its old name, so they get errors from now on.
	CutOff(path string)
	// EditMade is Edit for a peer's next content, which was finished between from and until. That distinguishes the
	// programs which had the file open before the edit from those which opened it while the edit was on its way.
	EditMade(path, temp string, from, until time.Time) (done func(swapped bool))
	// EditRemote is called before a file that is not downloaded gets a peer's edit in place, with the new attributes.
	EditRemote(path string, mode uint32, size, mtime int64, from, until time.Time)
	// ReplaceRemote is called before another file gets the name of such a file.
	ReplaceRemote(path string)
}

// Cache is the part of a View that hides downloads and evictions from programs. Its methods never call the folder.
type Cache interface {
	// Download is called before a file that is not downloaded is put into the store. done has to follow at once.
	Download(path string) (done func(placed bool))
	// Evict calls evict, which takes the file out of the store, unless a program needs the file. Both report whether it
	// is gone.
	Evict(path string, evict func() bool) bool
	// RemoteMoved is called when a file that is not downloaded has been renamed, here or by a peer.
	RemoteMoved(from, to string, mode uint32, size, mtime int64)
}

// Users is the part of a View that knows how programs use the files.
type Users interface {
	// IsOpen reports whether a program has the store's file at a path open.
	IsOpen(path string) bool
	// HasLock reports whether Locks lists a covered path.
	HasLock(covers func(path string) bool) bool
	// OpenUnlocked reports whether a program that uses no lock has the file at path open for writing.
	OpenUnlocked(path string) bool
	// CloseLocked closes the mount's descriptor for writes to path, if that is idle and serves only programs that lock.
	// It reports whether it did. The next write opens another.
	CloseLocked(path string) bool
	// Rewrites reports whether a program is writing the file with an inode number of the store from the start, as by
	// "command >file", so that it must not be sent yet. The mount calls the done of the latest call when that is over.
	Rewrites(inode uint64, done func()) bool
}

// Locked is a file that a program has locked, or a part of it.
type Locked struct {
	Path      string
	Program   string // and its process
	User      string
	Exclusive bool
	Since     time.Time
}
