package format

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"

	"resonate/internal/store/backend"
	"resonate/merkle"
)

// The directories of a store. Segments and packs have a directory for each writer below these.
const (
	HeadsDir    = "heads"
	segmentsDir = "trees"
	packsDir    = "packs"
)

// A Kind is a kind of object.
type Kind uint8

// The kinds of objects that machines write.
const (
	KindHead Kind = iota + 1
	KindSegment
	KindPack
)

// An ID is the random part of the name of a segment or a pack. It is not zero.
type ID [16]byte

// NewID returns a random ID.
func NewID() (id ID) {
	rand.Read(id[:]) // never fails
	return id
}

// String returns id in lower-case hexadecimal.
func (id ID) String() string { return hex.EncodeToString(id[:]) }

// A Name names a head, a segment or a pack.
type Name struct {
	Kind   Kind
	Node   merkle.NodeID // the writer
	Number uint64        // of a head
	ID     ID            // of a segment or a pack
}

// HeadName returns the name of a head.
func HeadName(node merkle.NodeID, number uint64) Name {
	return Name{Kind: KindHead, Node: node, Number: number}
}

// SegmentName returns the name of a segment.
func SegmentName(node merkle.NodeID, id ID) Name { return Name{Kind: KindSegment, Node: node, ID: id} }

// PackName returns the name of a pack.
func PackName(node merkle.NodeID, id ID) Name { return Name{Kind: KindPack, Node: node, ID: id} }

// String returns the name that the object has in a backend, or "" for the zero Name.
func (n Name) String() string {
	switch n.Kind {
	case KindHead:
		return fmt.Sprintf("%s/%s.%d", HeadsDir, n.Node, n.Number)
	case KindSegment:
		return fmt.Sprintf("%s/%s/%s", segmentsDir, n.Node, n.ID)
	case KindPack:
		return fmt.Sprintf("%s/%s/%02x/%s", packsDir, n.Node, n.ID[0], n.ID)
	}
	return ""
}

// ParseName reads what String wrote. Each object has only that one spelling. Other names are to be ignored.
func ParseName(text string) (n Name, ok bool) {
	dir, rest, _ := strings.Cut(text, "/")
	first, last := strings.IndexAny(rest, "./"), strings.LastIndexAny(rest, "./")
	if first < 0 {
		return Name{}, false
	}
	// What does not parse becomes zero, and then has another spelling.
	n.Node, _ = merkle.ParseNodeID(rest[:first])
	id, _ := hex.DecodeString(rest[last+1:])
	switch dir {
	case HeadsDir:
		n.Kind = KindHead
		n.Number, _ = strconv.ParseUint(rest[last+1:], 10, 63) // so that counting on cannot overflow
	case segmentsDir:
		n.Kind = KindSegment
		copy(n.ID[:], id)
	case packsDir:
		n.Kind = KindPack
		copy(n.ID[:], id)
	}
	if n.String() != text {
		return Name{}, false
	}
	return n, true
}

// ParseLeftover reports whether text names the temporary file of an upload that was cut off, and of which object.
func ParseLeftover(text string) (Name, bool) {
	object, ok := backend.Leftover(text)
	if !ok {
		return Name{}, false
	}
	return ParseName(object)
}
