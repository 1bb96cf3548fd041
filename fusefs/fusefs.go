// Package fusefs is the mount: a folder as a file system whose writers hold the cluster's lock before the first byte is
// changed.
//
// The plain folder stays the store. The mount keeps no content of its own: it reads and writes the store's files, and
// asks a Folder for the right to change them. The kernel keeps names and attributes until it is told that they changed;
// so what a peer has changed is seen at once.
//
// A file is known by its identity, not by its path (nodes_linux.go, reach_linux.go). Paths are found when a lock is asked
// for. Open files follow a peer's edits, and not its replacements (edit_linux.go). A lock that is lost takes with it all
// that was written under it (fence_linux.go).
package fusefs

import (
	"context"
	"errors"
	"log/slog"
	"time"
)

// A Folder is what the mount asks of the folder. Its methods may be called by any goroutine, at any time, and end with
// ctx.
type Folder interface {
	// Hold returns when this node alone may change what is claimed, and the newest version of it is in the folder. The
	// error is one of those below, or that of ctx.
	Hold(ctx context.Context, c Claim) (Hold, error)
	// Opens tells that a file of the folder is about to be opened to be written to. The descriptor is open for reading.
	Opens(file int)
	// Written tells that what a file holds from start to end was changed, or may have been. It comes before that
	// descriptor is closed. No content of a file in the folder is changed without.
	Written(file int, start, end int64)
	// Wrote tells that a file was closed that had been written to. It does not wait, and nothing depends on it: it is seen
	// sooner so.
	Wrote(path string)
	// Sync returns when what was written at a path is where it is to be before fsync returns.
	Sync(ctx context.Context, path string) error
	// Shown is called once, with the mount.
	Shown(in View)
}

// A View is a mount as the folder sees it.
type View interface {
	// Settle returns when the mount shows all that has changed in the folder by then.
	Settle(ctx context.Context)
	// Locks lists what programs of this machine have locked by flock and fcntl.
	Locks() []Locked
}

// An Editor is a View in which open files follow edits in place.
type Editor interface {
	// Edit is called before the file at path goes, and the one at temp takes its part: that is its next content, or the
	// same content under a new name. done has to follow at once, and says whether that has happened.
	Edit(path, temp string) (done func(swapped bool))
	// CutOff is called when the file at path has become the conflict copy of a lost lock. Programs that have it open
	// would take it for the file that has its old name, so they get errors from now on.
	CutOff(path string)
}

// Locked is a file that a program has locked, or a part of it.
type Locked struct {
	Path      string
	Program   string // and its process
	Exclusive bool
	Since     time.Time
}

// A Claim says what is to be changed, and for whom.
type Claim struct {
	Paths []string
	Below bool   // with all that lies below
	Sure  bool   // never without a lock: where no majority can be reached, the error is ErrCutOff
	PID   uint32 // of the program

	Shared bool          // with Sure: where no majority can be reached, a Hold that is not sure will do
	Linked bool          // the file has other hard links, which are claimed with it
	Wait   time.Duration // how long to wait while another node uses the lock; 0: until ctx ends
}

// A Hold is the right to change something.
type Hold interface {
	// Valid tells whether it still is: what is written without it may meet another's change.
	Valid() bool
	// Sure tells whether it keeps everybody else off: without a lock it does not, unless there is nobody.
	Sure() bool
	// Release ends it once all that was changed is sent to the peers. It does not wait for that.
	Release()
}

// A Section is a Hold that fences the changes of a program which has locked a file. If the lock is lost and another node
// goes on, those changes that no peer has become conflict copies.
type Section interface {
	Hold
	// Locked is called when a program has locked the file under the hold.
	Locked()
	// Add is called before each change that the program makes.
	Add(paths []string) error
	// Sync is Folder.Sync for such changes. It fails if they may still become conflict copies because of a lost lock.
	Sync(ctx context.Context, paths []string) error
}

// Why a Hold is not to be had.
var (
	ErrHeld   = errors.New("another node holds the lock")
	ErrCutOff = errors.New("no majority of the voters is reachable, and -partition readonly forbids changes")
)

// Options say where the mount goes. Dir, Store, Folder and Log must be set.
type Options struct {
	Dir        string // the mountpoint
	Store      string // the plain folder
	Folder     Folder
	Far        Far    // nil: all files are in Store
	Inodes     string // with Far: the file that keeps inode numbers and ctimes between mounts; "": none
	ReadOnly   bool
	AllowOther bool
	WriteWait  time.Duration // how long a write waits for another node's lock
	NameWait   time.Duration // and the change of a name, which stops its directory meanwhile
	Log        *slog.Logger
}
