// Package audit keeps a node's own log of changes and locks. The files are append-only, and each record has a hash over
// itself and all earlier records, so that none can be changed or removed unnoticed. A [Log] buffers records in memory
// and writes them in groups. [Read] reads the files, with or without a daemon, and reports where the chain breaks.
// A [Search] reads only the records about some paths. docs/formats.md describes the format.
//
// A record contains only what this node knows. It knows what it did itself, and which peer sent a version, because that
// peer's key opened the session. The author of a version is whoever the peer named; versions are not signed.
//
// The chain cannot show that records were cut off at its end, or that someone with write access rewrote all of it. To
// detect that, store the hash of its head elsewhere.
package audit

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"resonate/merkle"
)

// A Kind is the type of a record.
type Kind uint8

// The kinds. Their numbers are part of the format, and their names are part of the command-line interface.
const (
	Published Kind = 1 // this node published a local change
	Applied   Kind = 2 // a version from a peer became the synced version
	Recovered Kind = 3 // startup found a change that was applied before a crash; its sender may be unknown
	Conflict  Kind = 4 // two concurrent versions were both kept
	Behind    Kind = 5 // a peer has seen a later operation of this node than this node knows of
	Device    Kind = 6 // a device changed the folder over SFTP; the change is published like any other

	Granted  Kind = 16 // a lock was granted
	Recalled Kind = 17 // its holder was asked to release it
	Expired  Kind = 18 // its TTL or its holder's session expired
	Forced   Kind = 19 // someone else forcibly released it
	Released Kind = 20 // its holder released it
	Held     Kind = 21 // it is held, and may have been granted long ago; only used in events

	Started Kind = 32 // the daemon started
	Ended   Kind = 33 // it stopped cleanly; if this is missing, the run's last records may be, too
	Dropped Kind = 34 // older records were dropped because of the age or size limit
	Lost    Kind = 35 // records could not be written
	Missed  Kind = 36 // some lock events were missed; only used in events
)

var kindNames = map[Kind]string{
	Published: "published", Applied: "applied", Recovered: "recovered", Conflict: "conflict", Behind: "behind",
	Device:  "device",
	Granted: "lock-granted", Recalled: "lock-recalled", Expired: "lock-expired", Forced: "lock-forced", Released: "lock-released",
	Held:    "lock-held",
	Started: "started", Ended: "ended", Dropped: "dropped", Lost: "lost", Missed: "missed",
}

// String returns the name of k, for users and scripts.
func (k Kind) String() string {
	if name, ok := kindNames[k]; ok {
		return name
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Lock reports whether k is about a lock.
func (k Kind) Lock() bool { return k >= Granted && k <= Held }

// A Claim says what a node knows about a version that a peer attributes to it.
type Claim uint8

// The claims. Their numbers are part of the format.
const (
	NoClaim     Claim = 0 // the node made it, or it is attributed to another node
	Earlier     Claim = 1 // it may be from an earlier run, forgotten in a crash or a restore from backup
	NotMadeHere Claim = 2 // the node never made it
)

// String returns the name of c, for users and scripts. It is empty for NoClaim.
func (c Claim) String() string {
	switch c {
	case NoClaim:
		return ""
	case Earlier:
		return "not known"
	case NotMadeHere:
		return "never made"
	}
	return fmt.Sprintf("claim %d", uint8(c))
}

// A Record is one event. Which fields are meaningful depends on its kind.
type Record struct {
	Kind Kind
	Time time.Time // by this node's clock, to the microsecond; Add sets it if it is zero

	Path    string      // for a path lock: its scope
	Other   string      // for a move: the old path; for a conflict: the path of the other version
	What    merkle.Kind // the entry's new kind; merkle.Dir for a lock on a whole directory
	Content ContentHash // zero unless it is a file
	MTime   int64       // of a file, in nanoseconds since 1970; zero in the records of earlier releases
	// Count is the number of entries for a move or removal of a whole directory; the number of paths within Path for a
	// lock on several; the last dropped record for Dropped; and the number of records for Lost.
	Count uint64

	Author merkle.NodeID // according to Peer; zero means Peer, or this node if none. For a lock: its holder
	Stamp  merkle.Stamp  // the author's
	Token  merkle.Token  // of the lock, or of the lock under which the change was made
	Peer   merkle.NodeID // the authenticated sender. For a lock: who forced it, or for whom it was recalled
	Claim  Claim
	// Missed is set if this node was catching up, and may have missed changes since the path's previous record. It has
	// one of their authors, and the lowest stamp that they can have.
	Missed merkle.Component
	// Extends is set if the change only adds to the path's previous version, which a program was still writing.
	Extends bool
	// Begun is that of a peer's merkle.Version. It identifies the parts that this node has missed.
	Begun int64

	Name   string // for a named lock, instead of Path; for Device, the device
	Mode   uint8  // for a lock: 0 exclusive, 1 shared, 2 one of several permits
	Cause  string // free text; for Started, the program's version
	Anchor Hash   // for Dropped: the hash of the last dropped record
}

// ContentHash is a prefix of the hash of a file's content.
type ContentHash [8]byte

// String returns h in hexadecimal, or "" if h is zero.
func (h ContentHash) String() string {
	if h == (ContentHash{}) {
		return ""
	}
	return hex.EncodeToString(h[:])
}

// Covers reports whether a record concerns path: the path itself, something below it, or a whole directory above it.
func (r *Record) Covers(path string) bool {
	if r.Kind.Lock() && r.What == merkle.Dir && within(path, r.Path) {
		return true
	}
	for _, p := range []string{r.Path, r.Other} {
		if p != "" && (within(p, path) || r.Count > 0 && within(path, p)) {
			return true
		}
	}
	return path == ""
}

// within reports whether path is dir or is below it.
func within(path, dir string) bool {
	return dir == "" || path == dir || len(path) > len(dir) && path[:len(dir)] == dir && path[len(dir)] == '/'
}

// A Hash is the hash of a record and of the previous hash, so it covers all earlier records.
type Hash [sha256.Size]byte

// String returns h in hexadecimal.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// context is a prefix for hashing, so that no hash of other data can be mistaken for that of a record.
const context = "resonate 2026 audit record\x00"

// next returns the hash of the record with the given message, which follows the record with hash h. For the first
// record, h is zero.
func (h Hash) next(message []byte) Hash {
	var small [512]byte // most records fit
	b := append(small[:0], context...)
	b = append(append(b, h[:]...), message...)
	return sha256.Sum256(b)
}
