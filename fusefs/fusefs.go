// Package fusefs is the mount: a folder as a file system whose writers hold the cluster's lock before the first byte is
// changed.
//
// The plain folder is the mount's backing store. The mount keeps no content of its own: it reads and writes the store's
// files, and asks a Folder for the right to change them. The kernel caches names and attributes until the mount
// invalidates them (invalidate_linux.go), so a peer's change is visible at once.
//
// A file is known by its identity, not by its path (nodes_linux.go, resolve_linux.go). Paths are found when a lock is
// asked for. Open files follow a peer's edits, and not its replacements (edit_linux.go). If a lock is lost, the files
// written under it are cut off from their handles (fence_linux.go).
//
// Each of these rules has one place:
//
//   - Which version is shown, and open waits for: closetoopen_linux.go. When an arriving file is read in parts:
//     partialread_linux.go.
//   - How a request waits without the kernel's lock of its directory: deferred_linux.go.
//   - How an invalidation waits for that lock: dirlock_linux.go.
//   - Which readers keep a version through a peer's edit: readersnapshot_linux.go.
//   - When O_TRUNC reaches the folder, and the file the peers: rewrite_linux.go.
//   - Which names the fsync of a directory waits for: dirsync_linux.go. When events are read: events_linux.go.
//   - When a program's lock is declared or shared: lockinfo_linux.go. How it waits to regain an expired one:
//     expiredlocks_linux.go. Which programs have lost one in a restart: lostlocks_linux.go.
//   - Which exclusive locks need no majority: offlinelocks_linux.go. Which errors are logged: errno_linux.go.
//   - How the locks of other machines are shown: readonly_linux.go.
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
	// Acquire returns when this node alone may change what is claimed, and the newest version of it is in the folder.
	// The error is one of those below, or that of ctx.
	Acquire(ctx context.Context, c Claim) (PathLock, error)
	// Opens is called before a file of the folder is opened for writing. file is a read-only descriptor.
	Opens(file int)
	// Written is called after the bytes from start to end may have changed, and before the descriptor is closed. The
	// mount changes no content without calling it.
	Written(file int, start, end int64)
	// MakeRoom is called when a write of some bytes has failed. It reports whether it may have freed room for that.
	MakeRoom(ctx context.Context, size int64, cause error) bool
	// Wrote is called when a written file is closed. It must not block. It only lets the folder find the change sooner.
	Wrote(path string)
	// Sync returns when the writes to some paths have reached the nodes that fsync has to wait for.
	Sync(ctx context.Context, paths []string) error
	// Renamed is called after a program has renamed something, and before it gets the answer. Locks follow it.
	Renamed(from, to string)
	// SetView is called once, with the mount.
	SetView(in View)
	Arrivals
	RemoteFiles
}

// A Claim says what is to be changed, and for whom.
type Claim struct {
	Paths      []string
	Below      bool   // include everything below them
	Guaranteed bool   // never without a lock: where no majority can be reached, the error is ErrCutOff
	PID        uint32 // of the program

	Shared bool          // with Guaranteed: where no majority can be reached, a Hold that is not sure will do
	Owner  fmt.Stringer  // with Shared: as for Section.Declare, if a Hold that is shared with other machines will do
	Dir    bool          // the paths are directories
	Linked bool          // the file has other hard links, which are claimed with it
	Wait   time.Duration // how long to wait while another node uses the lock; 0: until ctx ends

	Entry   bool          // no content is needed: see Arrivals
	Removes bool          // with Entry: the paths are deleted, and RemoteFiles.RemoveRemote may get a file that is only expected
	Shallow bool          // the newest versions below the paths are not needed
	Brief   time.Duration // how long to wait for a transfer until the error is ErrArriving; 0: while bytes flow
}

// A PathLock is the right to change something.
type PathLock interface {
	// Valid reports whether the hold is still in force. Writes without it may conflict with another node's.
	Valid() bool
	// Guaranteed reports whether it excludes all other nodes. Without a lock it does so only if there are none.
	Guaranteed() bool
	// Release ends it once all that was changed is sent to the peers. It does not wait for that.
	Release()
}

// The errors of Folder.Hold.
var (
	ErrHeld   = errors.New("another node holds the lock")
	ErrCutOff = errors.New("no majority of the voters is reachable, and -partition readonly forbids changes")

	ErrArriving = errors.New("the newest version is still being transferred")
)

// Options configure a mount. Dir, Store, Folder, Log and Incidents must be set.
type Options struct {
	Dir        string // the mountpoint
	BackingDir string // the plain folder
	Folder     Folder
	Lazy       bool   // files are downloaded on demand, so Store may lack any
	Inodes     string // with Lazy: the file that keeps inode numbers and ctimes between mounts; "": none
	Lockers    string // the file that tells the next mount which processes have held locks; "": none
	ReadOnly   bool
	AllowOther bool
	WriteWait  time.Duration // how long a write waits for another node's lock
	NameWait   time.Duration // the same for a change of a name, which blocks its directory meanwhile
	Log        *slog.Logger
	Incidents  *incidents.Log // gets the errors that programs may have missed
}
