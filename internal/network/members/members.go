// Package members tracks which nodes belong to a folder's cluster. It has the set of statements that members sign and
// exchange, the invitation codes, and the file that stores the set. Only file.go does I/O, and callers pass in the
// time.
//
// A Statement is signed with a node's key. It admits a key, forgets (removes) a node, gives the signer's name and
// addresses, or renames a member. It does not name its folder: a node's key belongs to one copy of one folder only, so
// the key identifies the folder, even while the folder's ID is not final.
//
// Trust starts at the node's own key. Three rules derive the members from the statements:
//
//   - A node is known if a chain of admissions leads to it from the own key. Only known signers' statements are kept.
//   - A node is forgotten if a known node has forgotten it. That is permanent, whatever arrives later and whatever
//     happens to the signer, because others may have dropped tombstones that the forgotten node has not seen. It can
//     rejoin only with a new key.
//   - A node is a member if a chain of valid admissions leads to it, and it is not forgotten. An admission by a
//     forgotten node is valid only if every statement that forgets that node lists it. So the nodes that it had already
//     admitted stay, and a stolen key can admit nobody, not even with a backdated number or time.
//
// Statements are only added, or replaced in an order that all nodes agree on. So nodes that have admitted each other
// and exchanged all statements have the same statements and members, whatever the order of arrival.
//
// The second rule has a price: the holder of a stolen key can forget members for as long as one of them has not learned
// that the key is forgotten, and still accepts it. Two nodes that forget each other are both forgotten.
//
// A guest may read the folder, and is no member: see guest.go. claim.go decides whether a node's claim to run on a
// machine is valid, joinpoint.go how much of the past a node gets, and removal.go whether a machine's removal counts.
// reusable.go has the codes for many machines, and ephemeral.go drops the statements about those that have gone.
package members

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"time"
)

// Limits on received and created statements. A set always fits into one message.
const (
	maxMessage    = 1 << 20 // bytes of an encoded set
	MaxName       = 64      // bytes of a name
	maxAddresses  = 16      // addresses of a node
	maxAddress    = 255     // bytes of an address
	maxStatement  = 2 << 10 // bytes of a statement with its signature
	maxStatements = 8192    // statements in a set
	maxAdmits     = 100     // valid admissions by an honest node: as many as a forget statement can list
	maxUnknown    = 32      // statements of unknown kinds, per signer

	// Room that is reserved for forget statements, so that a node that fills the set can still be forgotten.
	reservedStatements = 512
	reservedBytes      = 128 << 10
)

var (
	// ErrFormat is wrapped by every error about malformed bytes.
	ErrFormat = errors.New("malformed bytes")
	// ErrForgotten is wrapped by errors from admitting a forgotten node, or from making a statement after this node was
	// forgotten.
	ErrForgotten = errors.New("forgotten")
	// errFull is wrapped when a set has no room for more statements, except those that forget a node.
	errFull = errors.New("member list is full")
	// ErrUnknown is wrapped by errors from making a statement about an unknown node.
	ErrUnknown = errors.New("no such member")
)

// idSize is the length of an ID in bytes.
const idSize = 16

// An ID identifies a node: the first 128 bits of the SHA-256 fingerprint of its SSH key (docs/formats.md, "Node IDs").
type ID [idSize]byte

var idAlphabet = base32.StdEncoding.WithPadding(base32.NoPadding)

// String returns the ID in 26 letters and digits.
func (id ID) String() string { return strings.ToLower(idAlphabet.EncodeToString(id[:])) }

// IsZero reports whether id is the zero ID, which no node has.
func (id ID) IsZero() bool { return id == ID{} }

// A Key is a node's public Ed25519 key.
type Key [ed25519.PublicKeySize]byte

const sshAlgorithm = "ssh-ed25519"

// Wire returns the key in SSH's wire form (RFC 8709 section 4).
func (k Key) Wire() []byte {
	b := binary.BigEndian.AppendUint32(nil, uint32(len(sshAlgorithm)))
	b = append(b, sshAlgorithm...)
	b = binary.BigEndian.AppendUint32(b, uint32(len(k)))
	return append(b, k[:]...)
}

// ParseKey reads what Wire wrote.
func ParseKey(wire []byte) (k Key, err error) {
	if rest := len(wire) - len(k); rest > 0 {
		k = Key(wire[rest:])
	}
	if string(k.Wire()) != string(wire) {
		return Key{}, fmt.Errorf("node key is not an Ed25519 key in SSH wire format: %w", ErrFormat)
	}
	return k, nil
}

// ID returns the ID of the node with key k.
func (k Key) ID() ID {
	sum := k.fingerprint()
	return ID(sum[:idSize])
}

func (k Key) fingerprint() [sha256.Size]byte { return sha256.Sum256(k.Wire()) }

// A Member describes a current or former member.
type Member struct {
	ID        ID
	Key       Key
	Name      string   // from a rename, else from its profile, else from its admission; may be empty
	Label     string   // what users read for it, usually the name of its machine: see label.go
	Addresses []string // HOST:PORT, from its profile; empty if it cannot be dialed
	Witness   bool     // from its profile: it has no folder, so nobody waits for it to see a change
	Portable  bool     // from its profile: it is a folder on a removable disk, which neither dials nor votes
	Store     bool     // from its profile: it is an encrypted store, which is no machine, and neither dials nor votes
	Guest     bool     // it may only read the folder

	Disposable bool          // from its profile, or it is ephemeral: it may be thrown away at any moment, so it never votes
	Ephemeral  time.Duration // from its admission: it is forgotten after this absence; 0: never

	AdmittedBy ID        // its first admitter, by the signers' clocks; for a cluster's first node, the second
	Since      time.Time // when that was; both are zero for this node until another admits it

	Forgotten   bool
	ForgottenBy ID
	ForgottenAt time.Time
}
