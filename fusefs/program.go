package fusefs

import (
	"context"
	"fmt"
	"time"
)

// A Section is a PathLock that can carry a program's flock or fcntl lock. A file that needs no lock of the cluster,
// such as a deleted one, gets a plain PathLock instead.
//
// A Section tracks the program's changes: if the lock is lost and another machine changes the files, the changes that
// no peer has received become conflict copies. A Section that is neither Valid nor Lost has expired, and becomes valid
// again if no other machine uses the lock meanwhile. It may be released more than once.
type Section interface {
	PathLock
	// Locked is called when a program has locked the file under the hold.
	Locked()
	// Add is called with the paths of each change, before the program makes it. It fails if the lock is lost.
	Add(paths []string) error
	// Sync returns when paths that were changed under the lock have reached the nodes that fsync has to wait for. It
	// fails if a lost lock could still turn the changes into conflict copies.
	Sync(ctx context.Context, paths []string) error

	// Declare shows the lock to the other machines when it has lasted a moment. It does not wait. owner is the user,
	// OwnerSeparator, and the program.
	Declare(owner string, since time.Time)
	// Share shows a read lock to the other machines, and lets them hold it too. It returns a shared PathLock to replace
	// this one, or nil to keep this one.
	Share(owner string, since time.Time) PathLock
	// Shared reports whether programs on other machines may hold the lock, too. Then the hold allows no change.
	Shared() bool

	// Lost reports whether the hold has ended for good.
	Lost() bool
	// AwaitRegain waits for an expired lock to be reacquired. It returns when the lock is valid or lost, or when
	// neither is to be expected soon.
	AwaitRegain(ctx context.Context)
	// Withhold is called before the locked file is changed while the lock has expired. The change is not sent until the
	// lock is reacquired, or its loss is resolved.
	Withhold() error
	// OutlastSilence waits while the leader does not answer. It reports whether it had to wait, and the hold is still
	// valid.
	OutlastSilence(ctx context.Context) bool

	// KeepPrivate keeps from the peers a new file that is locked without a majority. It returns ErrCutOff if a peer may
	// have got the file since it was created.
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

// ErrDeadlock is the error of Folder.Acquire if two machines share a lock, and each waits for the other to release it.
var ErrDeadlock = fmt.Errorf("%w, and waits for this node", ErrHeld)
