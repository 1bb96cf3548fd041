// Package locking implements the logic of the cluster's locks: the Table, which is replicated on every voter; the
// Server, which tracks expiry on the leader; and the Holder, which is each node's client. The package reads no clock,
// starts no goroutine and touches no file. Callers pass in commands, messages and the time, and get the output back.
//
// Only commands from a log change the table. It stores sessions, claims (held or queued locks), the versions that
// holders left for their successors, and durations, but no timestamps. The expiry of a session, a lock or a wait is a
// command too, which the server proposes.
//
// Each of these rules has one place:
//
//   - When a use gets a claim of its own: uses.go. Whose wait ends for it: queuejump.go.
//   - When an idle delegation shrinks: idle.go. When one is overdue: overdue.go.
//   - Whether a claim is a program's, explicit, or released on request: program.go.
//   - Who has taken a lock since it expired: reacquire.go.
//   - Whose wait causes a deadlock of programs: deadlock.go.
package locking

import (
	"cmp"
	"errors"
	"fmt"
	"time"
)

// ErrFormat is wrapped by every error about a malformed command, result, message or snapshot.
var ErrFormat = errors.New("malformed")

func malformed(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrFormat, fmt.Sprintf(format, args...))
}

// A NodeID identifies a node: it is the first 16 bytes of its key's SHA-256 fingerprint.
type NodeID [16]byte

// A RequestID permanently identifies a request and the claim that it creates. The requester chooses it at random, and
// reuses it for retries.
type RequestID [16]byte

// A Session is a period during which a node is known to be alive. Each new session of a node has a new epoch.
type Session struct {
	Node  NodeID
	Epoch uint64
}

// A Token is the fencing token of a grant. Tokens are unique, and a later grant has a greater token. The zero value
// means no grant.
type Token struct {
	Generation uint64 // of the table
	Index      uint64 // the log index, or higher if one command grants several claims
}

// Compare orders tokens by the order of their grants.
func (t Token) Compare(u Token) int {
	return cmp.Or(cmp.Compare(t.Generation, u.Generation), cmp.Compare(t.Index, u.Index))
}

// A Mode says which other claims may be held at the same time as a claim.
type Mode uint8

// The modes. Their numbers are part of the format.
const (
	Exclusive Mode = 0 // none
	Shared    Mode = 1 // other shared claims
	Permits   Mode = 2 // other permit claims, up to a limit
)

var modeNames = [...]string{"exclusive", "shared", "permits"}

func (m Mode) String() string { return nameIn(modeNames[:], "mode", uint8(m)) }

// nameIn returns the name of the value n, or what it is and its number if it has no name.
func nameIn(names []string, what string, n uint8) string {
	if int(n) < len(names) {
		return names[n]
	}
	return fmt.Sprintf("%s %d", what, n)
}

// Limits on commands, messages, claims and the table. A larger request must be split, or it is refused.
const (
	MaxCommand = 512 << 10 // bytes; replicating one entry must not delay heartbeats
	maxScopes  = 16384     // in one command
	MaxPath    = 4096      // bytes
	maxName    = 256       // bytes in the name of a named lock
	maxText    = 256       // bytes in an owner, a host or a reason
	MaxVersion = 4096      // bytes in Left.Version
	maxPermits = 10000
	MaxWaiters = 100 // on one path or name
	MaxExcept  = 16  // exclusions in a delegation; if it needs more, it is released

	MinTTL     = time.Second
	MaxTTL     = 24 * time.Hour
	maxOffline = 90 * 24 * time.Hour // TTL of a free claim
	MaxWait    = 10 * time.Minute
	minLength  = time.Second // of a session
	MaxLength  = 10 * time.Minute

	maxOwners      = 1024
	maxClaims      = 65536
	maxNodeClaims  = 8192
	maxTableScopes = 1 << 18
	maxNodeScopes  = 1 << 16
	maxFinished    = 65536
	maxLefts       = 8192
	maxLeftBytes   = 4 << 20
	maxGrantLeft   = 256 << 10 // bytes of versions in one grant
)
