// Package hardlinks knows which paths are names of one file.
//
// All names of one file share an ID in their entries (merkle.Attributes.Link). The file gets it when a second name is
// first seen. The kernel reports a change only under the name that was used, so the publishing node scans the other
// names, too. The applying node links to a name that it already has. On a file system without links, each name is a
// file of its own, and keeps its ID.
package hardlinks

import (
	"bytes"
	"slices"

	"resonate/internal/engine/state/catalog"
	"resonate/merkle"
)

// Names has the paths of each ID.
type Names map[merkle.Hash]map[string]bool

// An Index belongs to a replica's loop. Its maps may be out of date, so their readers check each path.
type Index struct {
	Synced   Names // the paths whose synced versions have an ID
	Incoming Names // the paths of such versions that were announced

	catalog *catalog.Catalog
	tree    *merkle.Tree
	inodes  map[uint64]map[string]bool // by inode, the paths recorded there that had an ID
}

// New returns an empty Index of a catalog.
func New(cat *catalog.Catalog) *Index {
	return &Index{Synced: make(Names), Incoming: make(Names), catalog: cat, tree: &cat.Tree, inodes: make(map[uint64]map[string]bool)}
}

// MayShare reports whether a path with an ID may be recorded at an inode.
func (x *Index) MayShare(inode uint64) bool { return x.inodes[inode] != nil }

// OtherNames returns the other paths that are recorded at the inode of path, also if their versions do not say so yet.
func (x *Index) OtherNames(path string) []string {
	inode, names := x.catalog.CurrentDisk(path).Inode, x.Siblings(path)
	for q := range x.inodes[inode] {
		if d := x.catalog.CurrentDisk(q); q != path && d.Kind == merkle.File && d.Inode == inode && !slices.Contains(names, q) {
			names = append(names, q)
		}
	}
	return names
}

// Add notes that e, of path, is one name of a file that has several.
func (n Names) Add(path string, e *merkle.Entry) {
	if e != nil && !e.Link.IsZero() {
		add(n, e.Link, path)
	}
}

// Remove is the reverse of Add.
func (n Names) Remove(path string, e *merkle.Entry) {
	if e != nil && !e.Link.IsZero() {
		remove(n, e.Link, path)
	}
}

func add[K comparable](sets map[K]map[string]bool, key K, path string) {
	if sets[key] == nil {
		sets[key] = make(map[string]bool)
	}
	sets[key][path] = true
}

// remove leaves no empty set behind.
func remove[K comparable](sets map[K]map[string]bool, key K, path string) {
	if delete(sets[key], path); len(sets[key]) == 0 {
		delete(sets, key)
	}
}

// Siblings returns, sorted, the other paths that have the link ID and the recorded inode of path.
func (x *Index) Siblings(path string) (out []string) {
	mine, inode := x.tree.Get(path), x.catalog.CurrentDisk(path).Inode
	if mine == nil || mine.Link.IsZero() || inode == 0 {
		return nil
	}
	for q := range x.Synced[mine.Link] {
		if e := x.tree.Get(q); e == nil || e.Link != mine.Link {
			x.Synced.Remove(q, mine)
		} else if d := x.catalog.CurrentDisk(q); q != path && d.Kind == merkle.File && d.Inode == inode {
			out = append(out, q)
		}
	}
	slices.Sort(out)
	return out
}

// NoteInode notes that path, whose entry is e, is recorded at an inode that other names may share.
func (x *Index) NoteInode(inode uint64, path string, e *merkle.Entry) {
	if !e.Link.IsZero() {
		add(x.inodes, inode, path)
	}
}

// OtherLinkIDs returns the paths that share an inode with path here, but have another link ID.
func (x *Index) OtherLinkIDs(path string) (out []string) {
	inode := x.catalog.CurrentDisk(path).Inode
	if x.inodes[inode] == nil {
		return nil
	}
	mine := x.tree.Get(path)
	if !mine.Live() {
		return nil
	}
	for q := range x.inodes[inode] {
		e, d := x.tree.Get(q), x.catalog.CurrentDisk(q)
		switch {
		case d.Kind != merkle.File || d.Inode != inode:
			remove(x.inodes, inode, q)
		case q != path && e.Live() && e.Link != mine.Link:
			out = append(out, q)
		}
	}
	return out
}

// MustLeave reports whether path must get an inode of its own, because it shares one with another file. The file with
// the smaller ID keeps the inode.
func (x *Index) MustLeave(path string) bool {
	return slices.ContainsFunc(x.OtherLinkIDs(path), func(q string) bool {
		mine, other := x.tree.Get(path), x.tree.Get(q)
		return bytes.Compare(other.Link[:], mine.Link[:]) < 0
	})
}

// SharedID returns the ID of the file whose names were exactly paths, before another file replaced it under each of
// them. It returns zero if there was no such file.
func (x *Index) SharedID(paths []string) (id merkle.Hash) {
	if e := x.tree.Get(paths[0]); e.Live() {
		id = e.Link
	}
	for _, path := range paths {
		if e := x.tree.Get(path); !e.Live() || e.Link != id {
			return merkle.Hash{}
		}
	}
	for path := range x.Synced[id] {
		if e := x.tree.Get(path); e.Live() && e.Link == id && !slices.Contains(paths, path) {
			return merkle.Hash{}
		}
	}
	return id
}

// SameFile reports whether two entries may be names of one file: they share an ID and all that an inode holds.
func SameFile(a, b *merkle.Entry) bool {
	return a.Link == b.Link && a.Content == b.Content && a.Kind == b.Kind && a.Mode == b.Mode && a.MTime == b.MTime &&
		a.Owner == b.Owner && merkle.SameXattrs(a.Xattrs, b.Xattrs)
}

// PartsFrom reports whether e makes path a separate file, although it shares its inode with others here.
func (x *Index) PartsFrom(path string, e *merkle.Entry) bool {
	return e.Kind == merkle.File && e.Link.IsZero() && len(x.Siblings(path)) > 0
}
