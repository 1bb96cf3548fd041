package merkle

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"resonate/pkg/encoding/wire"
)

// A Kind is the type of an entry.
type Kind uint8

// The kinds of entries. Their numbers are part of the format; unknown ones are kept and relayed, not applied.
const (
	File      Kind = 1
	Dir       Kind = 2
	Symlink   Kind = 3
	Tombstone Kind = 4 // something was there and was deleted
)

var kindNames = map[Kind]string{File: "file", Dir: "directory", Symlink: "symlink", Tombstone: "deleted"}

// String returns a readable name for k.
func (k Kind) String() string {
	if name, ok := kindNames[k]; ok {
		return name
	}
	return fmt.Sprintf("kind %d", uint8(k))
}

// Limits of an entry. An encoded entry never exceeds MaxEntry bytes.
const (
	MaxEntry  = 1 << 20
	MaxTarget = 4096 // bytes of a symlink's target, as PATH_MAX
)

// An Xattr is one extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// Attributes describe the file itself: everything in an entry except its version.
type Attributes struct {
	Kind    Kind
	Mode    uint32  // permission bits; files and directories
	Size    int64   // bytes; files
	MTime   int64   // nanoseconds since 1970; files and symlinks (a directory's is sent separately)
	Target  string  // symlinks; verbatim
	Content Hash    // files: the root over the blocks
	Xattrs  []Xattr // sorted by name
	Owner   string  // "user:group", if ownership is synced
	Link    Hash    // the same for all names of one file, if hard links are synced

	// ModeGuessed says that the author's disk had a mode of its own, and the author did not know the synced one.
	ModeGuessed bool
}

// An Entry is the synced state of one path, without its name. It is immutable.
type Entry struct {
	Attributes
	Version Version

	raw []byte // the received bytes, if re-encoding would lose fields of a newer resonate
}

// Field numbers; part of the format.
const (
	entryAttributes = 1 // message
	entryVersion    = 2 // message

	attrKind    = 1
	attrMode    = 2
	attrSize    = 3
	attrMTime   = 4 // fixed64, two's complement
	attrTarget  = 5
	attrContent = 6
	attrXattr   = 7 // repeated message: name = 1, value = 2
	attrOwner   = 8
	attrLink    = 9
	attrGuessed = 10
)

// Live reports whether e is neither nil nor a tombstone.
func (e *Entry) Live() bool { return e != nil && e.Kind != Tombstone }

// IsDir reports whether e is a live directory.
func (e *Entry) IsDir() bool { return e != nil && e.Kind == Dir }

func appendAttributes(b []byte, a Attributes) []byte {
	b = wire.AppendUint(b, attrKind, uint64(a.Kind))
	b = wire.AppendUint(b, attrMode, uint64(a.Mode))
	b = wire.AppendUint(b, attrSize, uint64(a.Size))
	b = wire.AppendFixed(b, attrMTime, a.MTime)
	b = wire.AppendBytes(b, attrTarget, a.Target)
	if !a.Content.IsZero() {
		b = wire.AppendBytes(b, attrContent, a.Content[:])
	}
	for _, x := range a.Xattrs {
		m := wire.AppendBytes(wire.AppendBytes(nil, 1, x.Name), 2, x.Value)
		b = wire.AppendBytes(b, attrXattr, m)
	}
	b = wire.AppendBytes(b, attrOwner, a.Owner)
	if !a.Link.IsZero() {
		b = wire.AppendBytes(b, attrLink, a.Link[:])
	}
	if a.ModeGuessed {
		b = wire.AppendUint(b, attrGuessed, 1)
	}
	return b
}

// Append appends the canonical bytes of e: the received bytes if e came from a peer, otherwise its fields in order.
func (e *Entry) Append(b []byte) []byte {
	if e.raw != nil {
		return append(b, e.raw...)
	}
	var scratch [256]byte
	b = wire.AppendBytes(b, entryAttributes, appendAttributes(scratch[:0], e.Attributes))
	return wire.AppendBytes(b, entryVersion, appendVersion(scratch[:0], e.Version))
}

// DecodeEntry reads an entry. It keeps no reference to b. Entries of a kind it does not know are no error.
func DecodeEntry(b []byte) (*Entry, error) {
	e := new(Entry)
	if err := e.decode(b, decodeVersion); err != nil {
		return nil, err
	}
	return e, nil
}

// An EntryDecoder decodes many entries in turn into the same memory. Consecutive entries usually share a version, which
// it decodes only once. The zero value is ready to use.
type EntryDecoder struct {
	entry   Entry
	version Version
	encoded []byte // of version
}

// Decode is DecodeEntry, but the next call overwrites the entry. A copy of the entry stays valid.
func (d *EntryDecoder) Decode(b []byte) (*Entry, error) {
	d.entry = Entry{}
	if err := d.entry.decode(b, d.decodeVersion); err != nil {
		return nil, err
	}
	return &d.entry, nil
}

func (d *EntryDecoder) decodeVersion(b []byte) (Version, error) {
	if len(b) == 0 || !bytes.Equal(b, d.encoded) {
		v, err := decodeVersion(b)
		if err != nil {
			return v, err
		}
		d.version, d.encoded = v, append(d.encoded[:0], b...)
	}
	return d.version, nil
}

// decode reads b into e, which must be zero.
func (e *Entry) decode(b []byte, version func([]byte) (Version, error)) error {
	if err := e.decodeFields(b, version); err != nil {
		return err
	}
	var scratch [512]byte
	if !bytes.Equal(e.Append(scratch[:0]), b) {
		e.raw = bytes.Clone(b)
	}
	return nil
}

// decodeFields is decode for the attributes and the version alone.
func (e *Entry) decodeFields(b []byte, version func([]byte) (Version, error)) error {
	if len(b) > MaxEntry {
		return fmt.Errorf("entry of %d bytes: %w", len(b), ErrFormat)
	}
	var attributes, versions int
	err := Fields(b, func(f wire.Field) (err error) {
		switch f.Number {
		case entryAttributes:
			attributes++
			e.Attributes, err = decodeAttributes(f.Bytes)
		case entryVersion:
			versions++
			e.Version, err = version(f.Bytes)
		}
		return err
	})
	if err != nil {
		return err
	}
	if attributes != 1 || versions != 1 {
		return fmt.Errorf("entry without attributes or version: %w", ErrFormat)
	}
	return nil
}

func decodeAttributes(b []byte) (a Attributes, err error) {
	err = Fields(b, func(f wire.Field) error {
		switch f.Number {
		case attrKind:
			if f.Uint == 0 || f.Uint > 255 {
				return fmt.Errorf("kind %d: %w", f.Uint, ErrFormat)
			}
			a.Kind = Kind(f.Uint)
		case attrMode:
			a.Mode = uint32(f.Uint) & 0o7777
		case attrSize:
			a.Size = int64(f.Uint)
		case attrMTime:
			a.MTime = int64(f.Uint)
		case attrTarget:
			a.Target = string(f.Bytes)
		case attrContent:
			return setArray(a.Content[:], f.Bytes, "hash")
		case attrXattr:
			var err error
			a.Xattrs, err = addXattr(a.Xattrs, f.Bytes)
			return err
		case attrOwner:
			a.Owner = string(f.Bytes)
		case attrLink:
			return setArray(a.Link[:], f.Bytes, "hash")
		case attrGuessed:
			a.ModeGuessed = f.Uint != 0
		}
		return nil
	})
	if err != nil {
		return a, err
	}
	return a, a.check()
}

func (a *Attributes) check() error {
	switch {
	case a.Kind == 0:
		return fmt.Errorf("entry without kind: %w", ErrFormat)
	case a.Size < 0:
		return fmt.Errorf("size %d: %w", a.Size, ErrFormat)
	case a.Kind == File && a.Content.IsZero():
		return fmt.Errorf("file without content hash: %w", ErrFormat)
	case a.Kind == Symlink && (a.Target == "" || len(a.Target) > MaxTarget || strings.Contains(a.Target, "\x00")):
		return fmt.Errorf("symlink target empty, too long or with a NUL: %w", ErrFormat)
	}
	return nil
}

// addXattr appends the attribute encoded in b to list, which must stay sorted.
func addXattr(list []Xattr, b []byte) ([]Xattr, error) {
	var x Xattr
	err := Fields(b, func(f wire.Field) error {
		switch f.Number {
		case 1:
			x.Name = string(f.Bytes)
		case 2:
			x.Value = bytes.Clone(f.Bytes)
		}
		return nil
	})
	if err == nil && (x.Name == "" || (len(list) > 0 && list[len(list)-1].Name >= x.Name)) {
		err = fmt.Errorf("extended attribute %q is out of order or has an invalid name: %w", x.Name, ErrFormat)
	}
	return append(list, x), err
}

// setArray copies b into to, which must be of the same length. what names it in the error.
func setArray(to, b []byte, what string) error {
	if len(b) != len(to) {
		return fmt.Errorf("%s of %d bytes: %w", what, len(b), ErrFormat)
	}
	copy(to, b)
	return nil
}

// Hash returns the hash over the canonical bytes of e, including its version.
func (e *Entry) Hash() Hash {
	if e == nil {
		return Hash{}
	}
	var scratch [512]byte
	return entryDomain.sum(e.Append(scratch[:0]))
}

// ContentHash returns the hash of e's attributes, without its version.
func (e *Entry) ContentHash() Hash {
	if e == nil {
		return Hash{}
	}
	var scratch [512]byte
	if e.raw == nil {
		return contentDomain.sum(appendAttributes(scratch[:0], e.Attributes))
	}
	var attributes []byte
	_ = Fields(e.raw, func(f wire.Field) error {
		if f.Number == entryAttributes {
			attributes = f.Bytes
		}
		return nil
	})
	return contentDomain.sum(attributes)
}

// XattrHash returns a hash over a list of extended attributes, which must be sorted by name; the zero hash for none. It
// is the content hash of attributes that have these and nothing else.
func XattrHash(list []Xattr) Hash {
	if len(list) == 0 {
		return Hash{}
	}
	return contentDomain.sum(appendAttributes(nil, Attributes{Xattrs: list}))
}

// SameXattrs reports whether two sorted lists hold the same extended attributes.
func SameXattrs(a, b []Xattr) bool {
	return slices.EqualFunc(a, b, func(x, y Xattr) bool { return x.Name == y.Name && bytes.Equal(x.Value, y.Value) })
}

// SameContent reports whether a and b hold the same data: kind, and bytes or target. Metadata may differ.
func SameContent(a, b *Entry) bool {
	return a.Kind == b.Kind && a.Content == b.Content && a.Target == b.Target
}

// SameEntry reports whether a and b are equal, including their versions, or both nil.
func SameEntry(a, b *Entry) bool {
	if a == b || a == nil || b == nil {
		return a == b
	}
	var x, y [512]byte
	return bytes.Equal(a.Append(x[:0]), b.Append(y[:0]))
}

// WithVersion returns an entry with the attributes of e, unknown ones included, and version v.
func (e *Entry) WithVersion(v Version) *Entry {
	out := &Entry{Attributes: e.Attributes, Version: v}
	if e.raw == nil {
		return out
	}
	_ = Fields(e.raw, func(f wire.Field) error { // raw was decoded once already
		if f.Number == entryVersion {
			out.raw = wire.AppendBytes(out.raw, entryVersion, appendVersion(nil, v))
		} else {
			out.raw = append(out.raw, f.Raw...)
		}
		return nil
	})
	return out
}
