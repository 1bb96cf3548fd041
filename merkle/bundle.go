package merkle

import (
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"

	"resonate/pkg/encoding/wire"
)

// A Bundle holds the entries of small plain files of one directory, sorted by name. Most files are of this kind and are
// created together, so they are sent, logged and stored together, in one encoding.
type Bundle []BundledFile

// A BundledFile is the name and the entry of a file in a bundle.
type BundledFile struct {
	Name    string
	Mode    uint32
	Size    int64
	MTime   int64
	Content Hash
	Version *Version // usually shared with neighbours; immutable
}

// MaxBundle is the most files in a bundle.
const MaxBundle = 1000

// Fields of a bundle; part of the format.
const (
	bundleVersion = 1 // repeated message: of the files that follow
	bundleFile    = 2 // repeated bytes: mode, size, mtime and content, then the name
	bundledHead   = 2 + 2 + 8 + HashSize
	maxBundleName = 255
)

// FitsBundle reports whether a bundle can hold attributes: those of a file of at most one block, with nothing unusual.
func (a *Attributes) FitsBundle() bool {
	return a.Kind == File && a.Size <= MinBlock && a.Target == "" && len(a.Xattrs) == 0 && a.Owner == "" && a.Link.IsZero() &&
		!a.ModeGuessed
}

// FitsBundle reports whether a bundle can hold e. It cannot hold fields of a newer resonate.
func (e *Entry) FitsBundle() bool {
	return e.raw == nil && e.Version.fitsPlain() && e.Attributes.FitsBundle()
}

// Entry returns the entry of the file.
func (f *BundledFile) Entry() Entry {
	return Entry{
		Kind: File, Mode: f.Mode, Size: f.Size, MTime: f.MTime, Content: f.Content,
		Version: *f.Version,
	}
}

// Find returns the index of name in b.
func (b Bundle) Find(name string) (at int, found bool) {
	return slices.BinarySearchFunc(b, name, func(f BundledFile, name string) int { return strings.Compare(f.Name, name) })
}

// Bytes returns the sum of the files' sizes.
func (b Bundle) Bytes() (n int64) {
	for i := range b {
		n += b[i].Size
	}
	return n
}

// Paths returns the paths that the files have in dir. They share one allocation.
func (b Bundle) Paths(dir string) []string {
	prefix, size := Join(dir, ""), 0
	for i := range b {
		size += len(prefix) + len(b[i].Name)
	}
	var all strings.Builder
	all.Grow(size)
	paths := make([]string, len(b))
	for i := range b {
		start := all.Len()
		all.WriteString(prefix)
		all.WriteString(b[i].Name)
		paths[i] = all.String()[start:]
	}
	return paths
}

// appendTo appends the encoded bundle.
func (b Bundle) appendTo(to []byte) []byte {
	var version *Version
	for i := range b {
		f := &b[i]
		if f.Version != version {
			var scratch [256]byte
			version = f.Version
			to = wire.AppendBytes(to, bundleVersion, appendVersion(scratch[:0], *version))
		}
		to = protowire.AppendTag(to, bundleFile, protowire.BytesType)
		to = binary.AppendUvarint(to, uint64(bundledHead+len(f.Name)))
		to = binary.LittleEndian.AppendUint16(to, uint16(f.Mode))
		to = binary.LittleEndian.AppendUint16(to, uint16(f.Size))
		to = binary.LittleEndian.AppendUint64(to, uint64(f.MTime))
		to = append(append(to, f.Content[:]...), f.Name...)
	}
	return to
}

// decodeBundle reads what Append wrote. It keeps no reference to encoded.
func decodeBundle(encoded []byte) (Bundle, error) {
	b := make(Bundle, 0, min(len(encoded)/(bundledHead+8), MaxBundle))
	var version *Version
	err := Fields(encoded, func(f wire.Field) error {
		switch f.Number {
		case bundleVersion:
			v, err := decodeVersion(f.Bytes)
			version = &v
			return err
		case bundleFile:
			if version == nil || len(f.Bytes) <= bundledHead || len(b) == MaxBundle {
				return fmt.Errorf("file without version or name, or more than %d: %w", MaxBundle, ErrFormat)
			}
			b = append(b, decodeBundled(f.Bytes, version))
			return b.checkLast()
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("bundle: %w", err)
	}
	return b, nil
}

func decodeBundled(row []byte, v *Version) BundledFile {
	return BundledFile{
		Mode:    uint32(binary.LittleEndian.Uint16(row)),
		Size:    int64(binary.LittleEndian.Uint16(row[2:])),
		MTime:   int64(binary.LittleEndian.Uint64(row[4:])),
		Content: Hash(row[12:bundledHead]),
		Name:    string(row[bundledHead:]),
		Version: v,
	}
}

// checkLast checks the last file of b, and that it comes after the one before.
func (b Bundle) checkLast() error {
	switch f := &b[len(b)-1]; {
	case f.Mode > 0o7777 || f.Size > MinBlock || f.Content.IsZero():
		return fmt.Errorf("file %.200q of mode %o and %d bytes, or without content hash: %w", f.Name, f.Mode, f.Size, ErrFormat)
	case len(f.Name) > maxBundleName || strings.IndexByte(f.Name, '/') >= 0 || strings.IndexByte(f.Name, 0) >= 0:
		return fmt.Errorf("name %.200q is too long, or has a slash or a NUL: %w", f.Name, ErrFormat)
	case len(b) > 1 && b[len(b)-2].Name >= f.Name:
		return fmt.Errorf("name %.200q is out of order: %w", f.Name, ErrFormat)
	}
	return nil
}

// BundleField encodes or decodes a bundle as field n of another message. An empty bundle is omitted.
func BundleField(c *wire.Codec, n wire.Number, b *Bundle) {
	if c.Writing() && len(*b) > 0 {
		c.Write(n, b.appendTo)
	} else if encoded, read := c.Read(n); read {
		var err error
		*b, err = decodeBundle(encoded)
		c.Fail(err)
	}
}

// Bundle returns all files in the directory at path that fit a bundle. They may be more than MaxBundle.
func (t *Tree) Bundle(path string) Bundle { return t.bundleOf(t.sortedWhere(path, (*node).fitsBundle)) }

// PlainFiles yields what Bundle returns, and then the files that only their size keeps out of a bundle. Each part has
// files of one of these kinds, and at most MaxBundle. The caller may change the tree meanwhile, except for the files
// that are still to come.
func (t *Tree) PlainFiles(path string) iter.Seq[Bundle] {
	return func(yield func(Bundle) bool) {
		isLarge := func(n *node) bool { return n.isPlainFile() && !n.fitsBundle() }
		for _, kind := range [...][]*node{t.sortedWhere(path, (*node).fitsBundle), t.sortedWhere(path, isLarge)} {
			for nodes := range slices.Chunk(kind, MaxBundle) {
				if !yield(t.bundleOf(nodes)) {
					return
				}
			}
		}
	}
}

// sortedWhere returns the nodes in the directory at path that match, sorted by name.
func (t *Tree) sortedWhere(path string, match func(*node) bool) []*node {
	n := t.at(path)
	if n == nil {
		return nil
	}
	var nodes []*node
	n.children().each(func(c *node) bool {
		if match(c) {
			nodes = append(nodes, c)
		}
		return true
	})
	if n.children().split != nil {
		slices.SortFunc(nodes, func(a, c *node) int { return strings.Compare(a.name, c.name) })
	}
	return nodes
}

func (t *Tree) bundleOf(nodes []*node) Bundle {
	if len(nodes) == 0 {
		return nil
	}
	b := make(Bundle, len(nodes))
	bundler := t.Bundler()
	for i, c := range nodes {
		b[i] = bundler.of(c)
	}
	return b
}

func (n *node) fitsBundle() bool { return n.isPlainFile() && n.size <= MinBlock }

func (n *node) isPlainFile() bool { return n.kind() == File && n.shared.rare.whole == nil }

// A Bundler takes the files of a bundle from a tree. It is valid until the tree changes.
type Bundler struct {
	tree     *Tree
	versions map[*sharedFields]*Version // files of one operation share a pointer
}

// Bundler returns a new Bundler.
func (t *Tree) Bundler() Bundler { return Bundler{t, make(map[*sharedFields]*Version)} }

// File returns the file at path. ok is false if there is none that fits a bundle.
func (b Bundler) File(path string) (f BundledFile, ok bool) {
	if n := b.tree.at(path); n != nil && n.fitsBundle() {
		return b.of(n), true
	}
	return f, false
}

func (b Bundler) of(n *node) BundledFile {
	if b.versions[n.shared] == nil {
		b.versions[n.shared] = new(n.shared.version())
	}
	return BundledFile{n.name, n.shared.mode, n.size, n.mtime, n.content, b.versions[n.shared]}
}
