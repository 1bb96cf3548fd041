package selftest

import "fmt"

// Flags has one bit for each kind of failure. The low byte is for lock guarantees, the middle byte for the tester
// itself, and the high byte for the folders. The bits are independent. Scripts can rely on their values.
type Flags uint32

// The kinds of failures.
const (
	TwoHolders Flags = 1 << 0 // two workers held an exclusive lock at once
	TokenFell  Flags = 1 << 1 // a lock's token was not above the previous one for the same name
	LockLost   Flags = 1 << 2 // a lock ended before its TTL without being released
	Starved    Flags = 1 << 3 // a lock was not granted within 30 s, although nobody holds one for long

	Hindered Flags = 1 << 8 // a daemon request failed, or a file could not be written: see the errors
	LeftOver Flags = 1 << 9 // files or locks of the tester are left over

	NotArrived  Flags = 1 << 16 // a connected peer did not get an edit within 10 s
	TreesDiffer Flags = 1 << 17 // a peer's tree differs, although nothing changes any more
	OtherFiles  Flags = 1 << 18 // the tester's directory does not contain what was written there
)

// String formats all three bytes in hexadecimal.
func (f Flags) String() string { return fmt.Sprintf("0x%06x", uint32(f)) }

// MarshalText returns the same text as String.
func (f Flags) MarshalText() ([]byte, error) { return []byte(f.String()), nil }
