package fusefs

import (
	"fmt"
	"time"
)

// A Declarer is a Hold that can show a program's lock to the other machines, and share it with them. owner is the
// user, OwnerSeparator, and the program.
type Declarer interface {
	Hold
	// Declare is called when a lock has lasted a moment. It does not wait.
	Declare(owner string, since time.Time)
	// Share is Declare for a shared lock. It returns a Hold to replace this one, or nil if this one is to stay.
	Share(owner string, since time.Time) Hold
	// Shared reports whether programs on other machines may hold the lock, too. Then the hold allows no change.
	Shared() bool
}

// OwnerSeparator is between the user and the program in the owner of a lock.
const OwnerSeparator = ": "

// ErrDeadlock is the error of Folder.Hold if two machines share a lock, and each waits for the other to release it.
var ErrDeadlock = fmt.Errorf("%w, and waits for this node", ErrHeld)
