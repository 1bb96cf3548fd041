package audit

import (
	"slices"

	"resonate/merkle"
)

// A Query selects the records that any of its fields names. A record is about both its Path and its Other.
type Query struct {
	Paths     []string      // the records about these paths
	Below     []string      // those about the paths strictly below these; "" selects all records
	Contents  []ContentHash // those with these contents
	Moves     bool          // those with an Other: moves and conflicts
	Deletions bool
}

// A key is a hash of something that a Query can name. Its top bits are a part of the format of an index.
type key uint64

// The first byte of what is hashed for a key.
const (
	pathKey     = 'p'
	belowKey    = 'b'
	contentKey  = 'c'
	moveKey     = 'm'
	deletionKey = 'd'
)

// The hash is 64-bit FNV-1a, which can be continued from a directory to a path below it.
const (
	fnvOffset = 14695981039346656037
	fnvPrime  = 1099511628211
)

func (k key) add(b byte) key { return (k ^ key(b)) * fnvPrime }

// mixed spreads the last bytes over the top bits, which FNV does not.
func (k key) mixed() key { return (k ^ k>>32) * 0x9e3779b97f4a7c15 }

func keyOf[T string | []byte](kind byte, text T) key {
	k := key(fnvOffset).add(kind)
	for i := range len(text) {
		k = k.add(text[i])
	}
	return k.mixed()
}

// appendKeys appends the keys under which a record is found.
func appendKeys(keys []key, r *Record) []key {
	for _, path := range []string{r.Path, r.Other} {
		if path == "" {
			continue
		}
		keys = append(keys, keyOf(pathKey, path))
		dir := key(fnvOffset).add(belowKey)
		for i := range len(path) {
			if path[i] == '/' {
				keys = append(keys, dir.mixed())
			}
			dir = dir.add(path[i])
		}
	}
	if r.Content != (ContentHash{}) {
		keys = append(keys, keyOf(contentKey, r.Content[:]))
	}
	if r.Other != "" {
		keys = append(keys, keyOf(moveKey, ""))
	}
	if r.What == merkle.Tombstone {
		keys = append(keys, keyOf(deletionKey, ""))
	}
	return keys
}

// A selection is a Query as keys.
type selection struct {
	all  bool
	keys []key // in order
	buf  []key
}

func selectionOf(q Query) *selection {
	s := &selection{all: slices.Contains(q.Below, "")}
	for _, path := range q.Paths {
		s.keys = append(s.keys, keyOf(pathKey, path))
	}
	for _, dir := range q.Below {
		s.keys = append(s.keys, keyOf(belowKey, dir))
	}
	for _, content := range q.Contents {
		s.keys = append(s.keys, keyOf(contentKey, content[:]))
	}
	if q.Moves {
		s.keys = append(s.keys, keyOf(moveKey, ""))
	}
	if q.Deletions {
		s.keys = append(s.keys, keyOf(deletionKey, ""))
	}
	slices.Sort(s.keys)
	return s
}

func (s *selection) has(r *Record) bool {
	if s.all {
		return true
	}
	s.buf = appendKeys(s.buf[:0], r)
	return slices.ContainsFunc(s.buf, func(k key) bool {
		_, found := slices.BinarySearch(s.keys, k)
		return found
	})
}
