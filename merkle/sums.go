package merkle

import (
	"encoding/binary"
	"slices"
	"strings"

	"github.com/zeebo/blake3"
)

// A Summary holds the hashes and counts of everything below a path.
type Summary struct {
	State   Hash // over entries, versions and tombstones: equal when nothing is left to exchange
	Content Hash // over live entries, without versions: equal when the files are the same
	Files, Dirs, Symlinks,
	Tombstones int
	Bytes int64 // of files
}

// sums is the cached Summary of a bucket, in compact form.
type sums struct {
	state, content Hash
	files, dirs, symlinks,
	tombstones uint32
	names uint32 // children that are live, or have something live below
	bytes int64
}

func (s *sums) add(o *sums) {
	s.names += o.names
	s.files += o.files
	s.dirs += o.dirs
	s.symlinks += o.symlinks
	s.tombstones += o.tombstones
	s.bytes += o.bytes
}

func (s *sums) live() uint32 { return s.files + s.dirs + s.symlinks }

func (s *sums) summary() Summary {
	return Summary{
		State: s.state, Content: s.content, Bytes: s.bytes,
		Files: int(s.files), Dirs: int(s.dirs), Symlinks: int(s.symlinks), Tombstones: int(s.tombstones),
	}
}

// summed returns the sums of b, rehashing what has changed since the last call. The caller must not modify them.
func (b *bucket) summed() *sums {
	if b.sums != nil {
		return b.sums
	}
	if b.count == 0 {
		return &noSums
	}
	s := new(sums)
	if b.split != nil {
		for i := range b.split {
			s.add(b.split[i].summed())
		}
	} else {
		for _, n := range b.nodes() {
			own := n.count()
			s.add(&own)
		}
	}
	s.state = b.stateHash()
	s.content = b.contentHash(s.names)
	b.sums = s
	return s
}

// count returns the counts for n and its descendants.
func (n *node) count() sums {
	s := *n.children().summed()
	switch {
	case n.none():
	case n.kind() == Tombstone:
		s.tombstones++
	case n.kind() == File:
		s.files++
		s.bytes += n.size
	case n.kind() == Symlink:
		s.symlinks++
	default:
		s.dirs++
	}
	s.names = min(1, s.live())
	return s
}

// stateHash returns the state hash of b. A list is hashed as, for each child in name order: the length of the name (4
// bytes, little-endian), the name, the entry's hash, and the state hash of its children. Sixteen branches are hashed as
// their concatenated hashes.
func (b *bucket) stateHash() Hash {
	if b.split != nil {
		var row [16 * HashSize]byte
		for i := range b.split {
			s := b.split[i].summed()
			copy(row[i*HashSize:], s.state[:])
		}
		return trieDomain.sum(row[:])
	}
	list := listDomain.begin()
	var last packed
	var hash Hash
	for _, n := range b.nodes() {
		if n.packed != last { // the tombstones of one operation are alike
			last, hash = n.packed, n.hash()
		}
		writeItem(list, n.name, hash, n.children().summed().state)
	}
	return listDomain.end(list)
}

func writeItem(list *blake3.Hasher, name string, entry, below Hash) {
	var scratch [4 + 60 + 2*HashSize]byte // enough for most names
	list.Write(appendItem(scratch[:0], name, entry, below))
}

func appendItem(b []byte, name string, entry, below Hash) []byte {
	b = binary.LittleEndian.AppendUint32(b, uint32(len(name)))
	b = append(b, name...)
	b = append(b, entry[:]...)
	return append(b, below[:]...)
}

// contentHash is stateHash over live children and content hashes. Whether it is a list depends on how many are live,
// never on tombstones. A directory that has no live entry, but live descendants, is included too.
func (b *bucket) contentHash(live uint32) Hash {
	if live == 0 {
		return Hash{}
	}
	if live > bucketSize {
		var row [16 * HashSize]byte
		for i := range b.split {
			s := b.split[i].summed()
			copy(row[i*HashSize:], s.content[:])
		}
		return trieDomain.sum(row[:])
	}
	nodes := b.live(make([]*node, 0, live))
	if b.split != nil {
		slices.SortFunc(nodes, func(a, c *node) int { return strings.Compare(a.name, c.name) })
	}
	list := listDomain.begin()
	for _, n := range nodes {
		writeItem(list, n.name, n.contentHash(), n.children().summed().content)
	}
	return listDomain.end(list)
}

// live appends the children that are live, or have something live below. It skips branches with only tombstones.
func (b *bucket) live(to []*node) []*node {
	if b.split != nil {
		for i := range b.split {
			if c := &b.split[i]; c.summed().names > 0 {
				to = c.live(to)
			}
		}
		return to
	}
	for _, n := range b.list { // a folded list has none
		if n.live() || n.children().summed().names > 0 {
			to = append(to, n)
		}
	}
	return to
}
