package fusefs

import (
	"context"
	"fmt"
	"time"
)

// A Section is a Hold that can carry the lock of a program. The Hold of a file that no other machine knows of is none.
//
// It fences the program's changes: if the lock is lost and another node changes the files, the changes that no peer has
// received become conflict copies. While it is neither valid nor lost, it has expired, and may become valid again if no
// other machine uses the lock meanwhile. It may be released more than once.
type Section interface {
	PathLock
	// Locked is called when a program has locked the file under the hold.
	Locked()
	// Add is called before each change that the program makes.
	Add(paths []string) error
	// Sync is Folder.Sync for such changes. It fails if they may still become conflict copies because of a lost lock.
	Sync(ctx context.Context, paths []string) error

	// Declare shows the lock to the other machines when it has lasted a moment. It does not wait. owner is the user,
	// OwnerSeparator, and the program.
	Declare(owner string, since time.Time)
	// Share is Declare for a shared lock. It returns a Hold to replace this one, or nil if this one is to stay.
	Share(owner string, since time.Time) PathLock
	// Shared reports whether programs on other machines may hold the lock, too. Then the hold allows no change.
	Shared() bool

	// Lost reports whether the hold has ended for good.
	Lost() bool
	// AwaitRegain returns when the hold is valid or lost, or when neither is to be expected soon.
	AwaitRegain(ctx context.Context)
	// Withhold is called before the locked file is changed while the lock has expired. The change is not sent until
	// that is over.
	Withhold() error
	// OutlastSilence waits while the leader is silent, and reports whether it was, and the hold is still valid.
	OutlastSilence(ctx context.Context) bool

	// KeepPrivate keeps a new file from the peers that is locked without a majority, or returns ErrCutOff.
	KeepPrivate(created time.Time) error
	// CheckWritable returns ErrCutOff if not even the shared memory of a database may be changed without a majority.
	CheckWritable() error
}

// DeadlockDetector is a Folder that finds the programs on several machines that wait for each other's locks.
type DeadlockDetector interface {
	// AwaitDeadlock returns true when the wait for a file's lock has caused a deadlock, and false when ctx ends.
	// describe returns that file, and those that stay locked on this machine until the wait ends.
	AwaitDeadlock(ctx context.Context, describe func() (wants string, keeps []string)) bool
}

// OwnerSeparator is between the user and the program in the owner of a lock.
const OwnerSeparator = ": "

// ErrDeadlock is the error of Folder.Hold if two machines share a lock, and each waits for the other to release it.
var ErrDeadlock = fmt.Errorf("%w, and waits for this node", ErrHeld)
