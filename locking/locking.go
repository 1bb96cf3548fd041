// Package locking implements the logic of the cluster's locks. Two machines that edit one file at the same time would
// cause a conflict, so a node first locks the paths that it changes. Users, scripts and programs in a mount take locks,
// too.
//
// The package reads no clock, starts no goroutine and touches no file. Callers pass in commands, messages and the time,
// and get the output back. Package lockservice is that caller. There are three parts:
//
//   - The Table is the state that Raft replicates on every voter (table.go). Only commands from the log change it.
//   - The Server runs on the leader (server.go). It turns messages into commands, and proposes the expiries.
//   - The Holder is each node's client (holder.go). It knows which locks its node may rely on, and until when.
//
// # Terms
//
//   - A scope is what a lock covers: a path, a directory tree, or a name that a script has chosen.
//   - A claim is a lock in the table, held or queued. Each grant has a fencing token, which is above all earlier ones.
//   - A session is the time for which the leader takes a node to be alive. Most claims end with their session.
//   - A free claim is bound to no session, and lasts for its time to live (TTL). A check-out is a free claim.
//   - The lease is the time for which a node may rely on its session without another answer of the leader.
//   - A delegation is an exclusive claim that a node keeps after an edit, so that the next edit needs no message.
//   - A use is one piece of work under a delegation, such as publishing a file.
//   - A recall asks a node to release part of a delegation, because another claim waits for it.
//   - A last version is the version that a holder left in a scope. The next holder fetches it before it writes.
//
// # The way of one lock
//
//  1. A node wants to change a file. If Holder.Use finds a delegation that covers it, the node goes ahead at once.
//  2. Otherwise Holder.Ask sends an Acquire. The Server proposes it, and the Table grants or queues it (acquire.go).
//  3. If a delegation of another node is in the way, the Server sends that node a Recall. The node lets its uses
//     finish, and releases the scopes by a Narrow or an End that carries their last versions (recall.go).
//  4. The Table grants the queued claim, as widely as possible, with a new token and those versions.
//  5. The node makes its change, confirms by Holder.Check that the lock is still valid, and calls Holder.EndUse.
//
// # Invariants
//
//   - The table stores durations, but no timestamps. An expiry is a command, so all voters have the same table.
//   - A lease is counted from before its request, and is shorter than the Server's timeout. So a node stops relying on
//     a lock before the lock expires in the table. If a lock is released by force, its lower token fences the holder.
//   - Messages may be lost, repeated or delayed. Each request has an ID, and repeating it has no further effect.
//
// # Further mechanisms
//
//   - uses.go: a long use gets a claim of its own. queuejump.go: that claim overtakes the queue.
//   - idle.go: an idle delegation shrinks. overdue.go: a delegation whose node does not answer is shown as overdue.
//   - loan.go: a node lends part of a delegation to a nearby node.
//   - program.go: the locks of programs. reacquire.go: they are reacquired after an expiry. deadlock.go: deadlocks.
//   - events.go: the events that subscribers receive. extract.go: the copy of the long-lived locks that nodes store.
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
	Generation uint64 // of the table that made the grant; it rises when a table is replaced or recovered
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
	Permits   Mode = 2 // other claims of this mode, up to a limit, as in a semaphore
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
	MaxPath    = 4096      // bytes in the path of a scope
	maxName    = 256       // bytes in the name of a named lock
	maxText    = 256       // bytes in an owner, a host or a reason
	MaxVersion = 4096      // bytes in LastVersion.Version
	maxPermits = 10000
	MaxWaiters = 100 // queued claims on one path or name
	MaxExcept  = 16  // exclusions in a delegation; if it needs more, it is released

	MinTTL     = time.Second
	MaxTTL     = 24 * time.Hour
	maxFreeTTL = 90 * 24 * time.Hour // TTL of a claim that is bound to no session
	MaxWait    = 10 * time.Minute
	minLength  = time.Second // the shortest timeout of a session
	MaxLength  = 10 * time.Minute

	maxOwners            = 1024
	maxClaims            = 65536
	maxNodeClaims        = 8192
	maxTableScopes       = 1 << 18
	maxNodeScopes        = 1 << 16
	maxFinished          = 65536
	maxLastVersions      = 8192
	maxLastVersionBytes  = 4 << 20
	maxGrantVersionBytes = 256 << 10 // bytes of versions in one grant
)
