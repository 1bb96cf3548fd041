// Package contents finds a file in the folder by its content, so that a copy of it need not be sent.
package contents

import (
	"resonate/internal/engine/state/catalog"
	"resonate/merkle"
)

// MinSize is the least size in bytes of a file that is found under any name. For smaller files, see FindSmall.
const MinSize = 64 << 10

// An Index is built when it is first asked. It belongs to a replica's loop.
type Index struct {
	catalog *catalog.Catalog
	long    int64

	paths map[merkle.Hash]string // a path for each content; nil: not built
	sizes map[int64]bool         // of the long files
	stale int                    // how many of paths may be outdated

	small      *smallIndex // nil: not built
	smallLimit int         // the size beyond the number of records at which it is dropped
}

// New returns the Index of a catalog. HasSize knows the files of long bytes or more.
func New(cat *catalog.Catalog, long int64) *Index { return &Index{catalog: cat, long: long} }

// Find returns a path that holds the content of e on disk, or "" if none is known.
func (x *Index) Find(e *merkle.Entry) string {
	if e.Size < MinSize {
		return ""
	}
	x.build()
	if path := x.paths[e.Content]; path != "" && x.holds(path, e) {
		return path
	}
	return ""
}

// holds reports whether path has the content of e on disk.
func (x *Index) holds(path string, e *merkle.Entry) bool {
	there := x.catalog.Tree.Get(path)
	return there.Live() && there.Kind == merkle.File && there.Content == e.Content && x.catalog.IsSource(path)
}

// HasSize reports whether a long file of that size is synced.
func (x *Index) HasSize(size int64) bool {
	x.build()
	return x.sizes[size]
}

func (x *Index) build() {
	if x.paths == nil {
		x.fill(func(string, *merkle.Entry) {})
	}
}

// fill walks the tree for add. It builds the index of the larger files on the way: that costs little beside the walk.
func (x *Index) fill(add func(string, *merkle.Entry)) {
	x.paths, x.sizes, x.stale = make(map[merkle.Hash]string), make(map[int64]bool), 0
	for path, e := range x.catalog.Tree.All("") {
		x.noteLarger(path, e)
		add(path, e)
	}
}

// Note records that path has the content of e from now on.
func (x *Index) Note(path string, e *merkle.Entry) {
	x.noteSmall(path, e)
	x.noteLarger(path, e)
}

func (x *Index) noteLarger(path string, e *merkle.Entry) {
	if x.paths == nil || e.Kind != merkle.File || e.Size < MinSize {
		return
	}
	x.paths[e.Content] = path
	if e.Size >= x.long {
		x.sizes[e.Size] = true
	}
	if x.stale++; x.stale > x.catalog.RecordCount()+1024 { // of paths that have changed since
		x.paths, x.sizes = nil, nil
	}
}
