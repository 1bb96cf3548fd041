// Package fusefs implements the mount: a FUSE file system in which a program holds the cluster's lock of a file before
// it changes the first byte. In the plain folder, resonate sees a write only afterwards, so two machines can conflict.
//
// The plain folder is the mount's backing directory. The mount stores no content: it reads and writes the files there,
// and gets its locks from a Folder, which node.MountedFolder implements. The replica calls back through a View.
//
// These terms are used throughout:
//
//   - A node is a file, directory or link as the kernel knows it. Computers are called machines or peers.
//   - A remote file is in the synced tree, but its content is not downloaded.
//   - An expected version is a peer's version that this machine knows of, and that is not on disk yet.
//   - A hold is a PathLock: the cluster's lock on some paths, which the mount takes for each change.
//   - A program's lock is one from flock or fcntl. The mount keeps a hold on the file for as long as it lasts.
//   - A section consists of the changes that a program makes while it has a lock.
//
// Each mechanism is described at the top of its file, whose name ends in _linux.go:
//
//   - nodes, resolve: how a file is identified, and found again after a rename.
//   - write, names: how a change takes its hold. rewrite: when O_TRUNC takes effect.
//   - locks: flock and fcntl. lockinfo: how other machines see and share them. offlinelocks: locks without a majority.
//   - fence, expiredlocks, lostlocks: what happens when a program's lock is lost, expires, or ends in a restart.
//   - invalidate, events, dirlock: how the kernel's cache is invalidated.
//   - closetoopen, partialread: which version a lookup shows, and what an open waits for.
//   - edit, readersnapshot: what an open file shows after a peer's edit.
//   - remote, partial, stableattrs: remote files, and how their downloads are hidden from programs.
//   - deferred: how a request waits for a transfer without blocking its directory.
//   - dirsync: the fsync of a directory. readonly: files that other machines have locked. errno: errors.
package fusefs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"resonate/fusefs/incidents"
)

// A Folder is what the mount needs of the folder. Any goroutine may call its methods, which return when ctx ends.
type Folder interface {
	// Acquire takes the cluster's lock of the claimed paths, and returns when their newest versions are in the folder.
	// The error is ErrHeld, ErrCutOff, ErrArriving, ErrDeadlock, or the error of ctx.
	Acquire(ctx context.Context, c Claim) (PathLock, error)
	// Opens is called before a file of the folder is opened for writing. file is a read-only descriptor.
	Opens(file int)
	// Written is called after the bytes from start to end may have changed, and before the descriptor is closed. The
	// mount changes no content without calling it.
	Written(file int, start, end int64)
	// MakeRoom is called when a write of size bytes has failed. It reports whether it may have freed disk space, so
	// that the write is worth retrying.
	MakeRoom(ctx context.Context, size int64, cause error) bool
	// Wrote is called when a written file is closed. It must not block. It only lets the replica find the change
	// sooner.
	Wrote(path string)
	// Sync returns when the writes to some paths have reached the nodes that fsync has to wait for.
	Sync(ctx context.Context, paths []string) error
	// Renamed is called after a rename in the mount, before the system call returns. It lets locks follow the new name.
	Renamed(from, to string)
	// SetView is called once, with the mount.
	SetView(in View)
	Arrivals
	RemoteFiles
}

// A Claim is a request for the cluster's lock of some paths.
type Claim struct {
	Paths      []string
	Below      bool   // include everything below them
	Guaranteed bool   // never without a lock: where no majority can be reached, the error is ErrCutOff
	PID        uint32 // of the program

	// Shared, together with Guaranteed, accepts a lock that is valid only on this machine if no majority is reachable.
	Shared bool
	// Owner, together with Shared, allows joining another machine's shared lock. Its format is that of Section.Declare.
	Owner  fmt.Stringer
	Dir    bool          // the paths are directories
	Linked bool          // the file has other hard links, which are claimed with it
	Wait   time.Duration // how long to wait while another machine uses the lock; 0: until ctx ends

	// Entry says that the change, such as a rename, needs only the newest version's attributes, and not its content.
	// See Arrivals.
	Entry bool
	// Removes, together with Entry, says that the paths will be deleted. RemoteFiles.RemoveRemote may then be called
	// for a file that is only expected.
	Removes bool
	Shallow bool // the newest versions below the paths are not needed
	// Brief limits the wait for a transfer, after which the error is ErrArriving. Zero waits while bytes flow.
	Brief time.Duration
}

// A PathLock, or hold, is the right to change the paths of a Claim.
type PathLock interface {
	// Valid reports whether the hold is still in force. Writes without it may conflict with another machine's.
	Valid() bool
	// Guaranteed reports whether all other machines are excluded: the cluster has granted the lock, or has no other
	// member.
	Guaranteed() bool
	// Release returns at once, and the lock is released when the changes under it are published, or after a timeout.
	// mountlock/release.go lists the steps.
	Release()
}

// The errors of Folder.Acquire.
var (
	ErrHeld   = errors.New("another node holds the lock")
	ErrCutOff = errors.New("no majority of the voters is reachable, and -partition readonly forbids changes")

	ErrArriving = errors.New("the newest version is still being transferred")
)

// Options configure a mount. Dir, BackingDir, Folder, Log and Incidents must be set.
type Options struct {
	Dir        string // the mountpoint
	BackingDir string // the plain folder
	Folder     Folder
	Lazy       bool   // files are downloaded on demand, so BackingDir may lack any
	Inodes     string // with Lazy: the file that keeps inode numbers and ctimes between mounts; "": none
	Lockers    string // the file that tells the next mount which processes have held locks; "": none
	ReadOnly   bool
	AllowOther bool
	WriteWait  time.Duration // how long a write waits for another machine's lock
	NameWait   time.Duration // the same for a change of a name, which blocks its directory meanwhile
	Log        *slog.Logger
	Incidents  *incidents.Log // gets the errors that programs may have missed
}
