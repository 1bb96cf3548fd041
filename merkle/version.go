package merkle

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"resonate/pkg/encoding/wire"
)

// A Stamp is one tick of a node's counter: max(last + 1, microseconds since 1970). A node never gives the same stamp
// to two operations.
type Stamp uint64

// A Component is one node's stamp in a vector.
type Component struct {
	Node  NodeID
	Stamp Stamp
}

// A Vector is a version vector: the newest stamp of each node that a version has seen, sorted by node, without zero
// stamps. A Vector is immutable; its zero value has seen nothing.
type Vector []Component

// maxComponents bounds a vector that comes from a peer.
const maxComponents = 4096

// Of returns the stamp that v has seen of n, 0 for none.
func (v Vector) Of(n NodeID) Stamp {
	for len(v) > 8 { // that of a folder has a component for each node that has ever changed it
		if half := len(v) / 2; bytes.Compare(n[:], v[half].Node[:]) < 0 {
			v = v[:half]
		} else {
			v = v[half:]
		}
	}
	for _, c := range v {
		if c.Node == n {
			return c.Stamp
		}
	}
	return 0
}

// With returns v with the stamp of n raised to s; v itself where it has seen that already.
func (v Vector) With(n NodeID, s Stamp) Vector {
	if v.Of(n) >= s {
		return v
	}
	return v.Join(Vector{{n, s}})
}

// Join returns the vector that has seen what v or w has seen.
func (v Vector) Join(w Vector) Vector {
	if v.Covers(w) {
		return v
	}
	if w.Covers(v) {
		return w
	}
	out := make(Vector, 0, len(v)+len(w))
	if len(w) == 1 {
		i, found := slices.BinarySearchFunc(v, w[0], func(a, b Component) int { return bytes.Compare(a.Node[:], b.Node[:]) })
		if out = append(append(out, v[:i]...), w[0]); found {
			i++
		}
		return append(out, v[i:]...)
	}
	for len(v) > 0 && len(w) > 0 {
		switch c := bytes.Compare(v[0].Node[:], w[0].Node[:]); {
		case c < 0:
			out, v = append(out, v[0]), v[1:]
		case c > 0:
			out, w = append(out, w[0]), w[1:]
		default:
			out = append(out, Component{v[0].Node, max(v[0].Stamp, w[0].Stamp)})
			v, w = v[1:], w[1:]
		}
	}
	return append(append(out, v...), w...)
}

// Meet returns the vector of what both v and w have seen.
func (v Vector) Meet(w Vector) Vector {
	if len(v) == 0 || len(w) == 0 {
		return nil
	}
	if w.Covers(v) {
		return v
	}
	if v.Covers(w) {
		return w
	}
	var out Vector
	for _, c := range v {
		if s := min(c.Stamp, w.Of(c.Node)); s > 0 {
			out = append(out, Component{c.Node, s})
		}
	}
	return out
}

// Covers reports whether v has seen all that w has seen.
func (v Vector) Covers(w Vector) bool {
	if len(w) == 1 {
		return v.Of(w[0].Node) >= w[0].Stamp
	}
	i := 0
	for j := range w {
		for i < len(v) && v[i].Node != w[j].Node {
			i++
		}
		if i == len(v) || v[i].Stamp < w[j].Stamp {
			return false
		}
		i++
	}
	return true
}

// Beyond yields the components of v that w has not seen.
func (v Vector) Beyond(w Vector) iter.Seq[Component] {
	return func(yield func(Component) bool) {
		for i, c := range v {
			if same := i < len(w) && w[i] == c; !same && c.Stamp > w.Of(c.Node) && !yield(c) {
				return
			}
		}
	}
}

// Equal reports whether v and w have seen the same.
func (v Vector) Equal(w Vector) bool { return slices.Equal(v, w) }

// An Order is the causal relation between two versions.
type Order int

// The four relations of version a to version b.
const (
	Same       Order = iota // equal vectors
	After                   // a has seen b
	Before                  // b has seen a
	Concurrent              // neither has seen the other
)

// Compare returns the relation of v to w.
func (v Vector) Compare(w Vector) Order {
	after, before := v.Covers(w), w.Covers(v)
	switch {
	case after && before:
		return Same
	case after:
		return After
	case before:
		return Before
	}
	return Concurrent
}

// A Token is a fencing token: the lock under which a change was made. The zero Token is that of a change without lock.
type Token struct{ Generation, Index uint64 }

// Compare orders tokens: generation first, then index.
func (t Token) Compare(u Token) int {
	return cmp.Or(cmp.Compare(t.Generation, u.Generation), cmp.Compare(t.Index, u.Index))
}

// A Version records what an entry has seen (Vector), and which operation created it (Author at Stamp, under Token). If
// that operation changed only metadata, Content names the earlier operation that wrote the content. Otherwise Content
// is zero.
type Version struct {
	Vector      Vector
	Author      NodeID
	Stamp       Stamp
	Token       Token
	Content     Component
	Uncertainty *Uncertainty // nil for all but the first versions of a path after a crash

	// Replaced names the last operation that replaced the file at this path with another, instead of editing it. It is
	// zero if there was none, or if every member has seen it.
	Replaced Component

	Locked LockMark

	// Created is passed on to all later versions of the path, also to its deletion.
	Created Creation

	Basis *WALBase // nil for all but the write-ahead log of a database

	// Begun is set if the version only adds to one that a program was still writing. It is the mtime of the first such
	// part. No later or derived version keeps it.
	Begun int64
}

// A WALBase says what a write-ahead log was written on. It is immutable.
type WALBase struct {
	Database Vector // of the database's version on the author's disk
	Logs     Vector // the origins of the earlier versions of the log that this one extends
}

// A Creation names the last operation that put a new file or directory at a path, which is no later state of an earlier
// one there. It is zero for most paths that have had only one.
type Creation struct {
	Component
	Uncertain bool // the operation may also have been a save of the earlier file
}

// A LockMark says that a user or a program had locked the file while a version was made. Zero means that the version
// was made under a delegation, or without a lock.
type LockMark uint8

// The marks. Their numbers are part of the format.
const (
	Locked        LockMark = 1
	LockedAndKept LockMark = 2 // the version has also won against a concurrent deletion
)

// Origin returns the operation that wrote the entry's content.
func (v Version) Origin() Component {
	if v.Content.Stamp != 0 {
		return v.Content
	}
	return Component{v.Author, v.Stamp}
}

// fitsPlain reports whether v lacks the fields that neither a bundle nor a packed entry can hold.
func (v *Version) fitsPlain() bool { return v.Basis == nil && v.Begun == 0 }

// Field numbers of the messages below. They are part of the format.
const (
	versionVector      = 1  // repeated message: a component
	versionAuthor      = 2  // bytes
	versionStamp       = 3  // varint
	versionGeneration  = 4  // varint, absent when 0
	versionIndex       = 5  // varint, absent when 0
	versionContent     = 6  // message: a component, absent when zero
	versionUncertainty = 7  // message, absent when empty
	versionReplaced    = 8  // message: a component, absent when zero
	versionLocked      = 9  // varint, absent when 0
	versionCreated     = 10 // message: a component, absent when zero
	versionUncertain   = 11 // varint, absent when 0
	versionDatabase    = 12 // repeated message: a component
	versionLogs        = 13 // repeated message: a component
	versionBegun       = 14 // varint, absent when 0

	componentNode  = 1 // bytes
	componentStamp = 2 // varint
)

// AppendVector appends v as repeated components of field num.
func AppendVector(b []byte, num wire.Number, v Vector) []byte {
	if len(v) > 8 {
		b = slices.Grow(b, 32*len(v))
	}
	tag := protowire.EncodeTag(num, protowire.BytesType)
	for i := range v {
		b = binary.AppendUvarint(b, tag)
		start := len(b)
		b = v[i].append(append(b, 0))
		b[start] = byte(len(b) - start - 1) // a component has at most 29 bytes, so its length takes one
	}
	return b
}

// append writes both fields, even if they are 0.
func (c *Component) append(b []byte) []byte {
	b = append(append(b, componentNode<<3|byte(protowire.BytesType), NodeIDSize), c.Node[:]...)
	return protowire.AppendVarint(append(b, componentStamp<<3|byte(protowire.VarintType)), uint64(c.Stamp))
}

// Check returns the error that decoding v would give, without encoding it.
func (v Vector) Check() error {
	for i := range v {
		if err := v[:i].checkNext(&v[i]); err != nil {
			return err
		}
	}
	return nil
}

// checkNext returns an error if c cannot follow the components of v.
func (v Vector) checkNext(c *Component) error {
	if c.Node.IsZero() || c.Stamp == 0 || len(v) == maxComponents || len(v) > 0 && bytes.Compare(v[len(v)-1].Node[:], c.Node[:]) >= 0 {
		return fmt.Errorf("version vector empty, unsorted or too long: %w", ErrFormat)
	}
	return nil
}

// vectorField is the field of a vector that stands alone.
const vectorField = 1

// EncodeVector encodes v as a standalone message.
func EncodeVector(v Vector) []byte { return AppendVector(nil, vectorField, v) }

// DecodeVector reads what EncodeVector returned.
func DecodeVector(b []byte) (v Vector, err error) {
	err = Fields(b, func(f wire.Field) (err error) {
		if f.Number == vectorField {
			v, err = addComponent(v, f.Bytes)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("decode version vector: %w", err)
	}
	return v, nil
}

// addComponent appends the component encoded in b to v, which must stay sorted: the decoding half of AppendVector.
func addComponent(v Vector, b []byte) (Vector, error) {
	var c Component
	err := Fields(b, func(f wire.Field) error {
		switch f.Number {
		case componentNode:
			return setArray(c.Node[:], f.Bytes, "node ID")
		case componentStamp:
			c.Stamp = Stamp(f.Uint)
		}
		return nil
	})
	if err == nil {
		err = v.checkNext(&c)
	}
	if err != nil {
		return nil, err
	}
	return append(v, c), nil
}

func appendVersion(b []byte, v Version) []byte {
	b = AppendVector(b, versionVector, v.Vector)
	b = wire.AppendBytes(b, versionAuthor, v.Author[:])
	b = protowire.AppendTag(b, versionStamp, protowire.VarintType)
	b = protowire.AppendVarint(b, uint64(v.Stamp))
	b = wire.AppendUint(b, versionGeneration, v.Token.Generation)
	b = wire.AppendUint(b, versionIndex, v.Token.Index)
	if v.Content.Stamp != 0 {
		b = AppendVector(b, versionContent, Vector{v.Content})
	}
	if v.Uncertainty != nil {
		var scratch [128]byte
		b = wire.AppendBytes(b, versionUncertainty, v.Uncertainty.append(scratch[:0]))
	}
	if v.Replaced.Stamp != 0 {
		b = AppendVector(b, versionReplaced, Vector{v.Replaced})
	}
	b = wire.AppendUint(b, versionLocked, uint64(v.Locked))
	if v.Created.Stamp != 0 {
		b = AppendVector(b, versionCreated, Vector{v.Created.Component})
	}
	if v.Created.Uncertain {
		b = wire.AppendUint(b, versionUncertain, 1)
	}
	if v.Basis != nil {
		b = AppendVector(AppendVector(b, versionDatabase, v.Basis.Database), versionLogs, v.Basis.Logs)
	}
	return wire.AppendUint(b, versionBegun, uint64(v.Begun))
}

func decodeComponent(b []byte) (Component, error) {
	one, err := addComponent(nil, b)
	if err != nil {
		return Component{}, err
	}
	return one[0], nil
}

func decodeVersion(b []byte) (v Version, err error) {
	var basis WALBase
	err = Fields(b, func(f wire.Field) (err error) {
		switch f.Number {
		case versionVector:
			v.Vector, err = addComponent(v.Vector, f.Bytes)
		case versionAuthor:
			return setArray(v.Author[:], f.Bytes, "author")
		case versionStamp:
			v.Stamp = Stamp(f.Uint)
		case versionGeneration:
			v.Token.Generation = f.Uint
		case versionIndex:
			v.Token.Index = f.Uint
		case versionContent:
			v.Content, err = decodeComponent(f.Bytes)
		case versionReplaced:
			v.Replaced, err = decodeComponent(f.Bytes)
		case versionLocked:
			v.Locked = LockMark(min(f.Uint, uint64(LockedAndKept)))
		case versionCreated:
			v.Created.Component, err = decodeComponent(f.Bytes)
		case versionUncertain:
			v.Created.Uncertain = f.Uint != 0
		case versionBegun:
			v.Begun = int64(f.Uint)
		case versionUncertainty:
			v.Uncertainty, err = decodeUncertainty(f.Bytes)
		case versionDatabase:
			basis.Database, err = addComponent(basis.Database, f.Bytes)
		case versionLogs:
			basis.Logs, err = addComponent(basis.Logs, f.Bytes)
		}
		return err
	})
	if basis.Database != nil || basis.Logs != nil {
		v.Basis = new(basis)
	}
	if err == nil && (v.Author.IsZero() || v.Stamp == 0 || v.Vector.Of(v.Author) < v.Stamp ||
		v.Content.Stamp != 0 && v.Vector.Of(v.Content.Node) < v.Content.Stamp) {
		err = fmt.Errorf("version that has not seen its own author's stamp, or that of its content: %w", ErrFormat)
	}
	return v, err
}
