// Package merkle defines the data model of resonate: blocks, entries, versions, the Merkle tree over them, its diff,
// and their canonical encoding. It is pure: it reads no clock, file or socket, and none of its goroutines outlives a
// call.
//
// An Entry is the synced state of one path. Entries are stored in a Tree, and equal root hashes mean that two nodes
// have nothing to exchange. Compare descends to where two trees differ. The encodings defined here are hashed, stored
// and exchanged, so they must never change: docs/formats.md describes them, and golden tests check them.
package merkle

import (
	"encoding/base32"
	"encoding/hex"
	"errors"
	"maps"
	"slices"
	"sync"

	"github.com/zeebo/blake3"
)

// HashSize is the length of every hash in bytes.
const HashSize = 32

// A Hash is a BLAKE3 hash. Each type of data is hashed under its own context, so a hash of one type can never pass for
// another. The zero Hash means "absent".
type Hash [HashSize]byte

// IsZero reports whether h is the zero Hash.
func (h Hash) IsZero() bool { return h == Hash{} }

// String returns h in lower-case hexadecimal.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// NodeIDSize is the length of a NodeID in bytes.
const NodeIDSize = 16

// A NodeID names a node: the first 128 bits of the SHA-256 fingerprint of its SSH key.
type NodeID [NodeIDSize]byte

var idAlphabet = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)

// String returns the ID in 26 letters and digits.
func (n NodeID) String() string { return idAlphabet.EncodeToString(n[:]) }

// Short returns the first seven characters of the ID, for display and for the names of conflict copies.
func (n NodeID) Short() string { return n.String()[:7] }

// IsZero reports whether n names no node.
func (n NodeID) IsZero() bool { return n == NodeID{} }

// ParseNodeID reads what String wrote.
func ParseNodeID(s string) (NodeID, error) {
	b, err := idAlphabet.DecodeString(s)
	if err != nil || len(b) != NodeIDSize || NodeID(b).String() != s { // the decoder skips line ends and spare bits
		return NodeID{}, errors.New("node ID must be 26 characters of a-z and 2-7")
	}
	return NodeID(b), nil
}

// ErrFormat is wrapped by every error about malformed data.
var ErrFormat = errors.New("malformed bytes")

// A domain hashes one kind of thing under its own BLAKE3 context.
type domain struct{ pool sync.Pool }

func newDomain(context string) *domain {
	return &domain{sync.Pool{New: func() any { return blake3.NewDeriveKey(context) }}}
}

var (
	blockDomain   = newDomain("resonate 2026 block")
	fileDomain    = newDomain("resonate 2026 file: root over blocks")
	entryDomain   = newDomain("resonate 2026 entry")
	contentDomain = newDomain("resonate 2026 entry without version")
	listDomain    = newDomain("resonate 2026 tree: list of names")
	trieDomain    = newDomain("resonate 2026 tree: sixteen branches")
	nameDomain    = newDomain("resonate 2026 tree: place of a name")
)

// sum hashes the concatenation of parts.
func (d *domain) sum(parts ...[]byte) Hash {
	hasher := d.begin()
	for _, p := range parts {
		hasher.Write(p)
	}
	return d.end(hasher)
}

// begin takes a hasher from the pool. end puts it back.
func (d *domain) begin() *blake3.Hasher { return d.pool.Get().(*blake3.Hasher) }

// end returns the hash of what was written to a hasher.
func (d *domain) end(hasher *blake3.Hasher) (h Hash) {
	hasher.Sum(h[:0])
	hasher.Reset()
	d.pool.Put(hasher)
	return h
}

// SortedNodes returns the keys of m in order.
func SortedNodes[V any](m map[NodeID]V) []NodeID {
	return slices.SortedFunc(maps.Keys(m), func(a, b NodeID) int { return slices.Compare(a[:], b[:]) })
}
