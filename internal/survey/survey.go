// Package survey lists folders and compares the lists, for "resonate sync -dry-run" and the preview of a first merge.
// It only reads: it creates no node, takes no lock on the folder, and changes no file.
package survey

import (
	"cmp"
	"iter"
)

// A Header describes a folder.
type Header struct {
	Name   string `json:"name"`           // of its node, as HOST:FOLDER
	Folder string `json:"folder"`         // its ID; "" if it was never shared
	Mode   string `json:"mode,omitempty"` // as control.Status.Mode; "" if that is not known
}

// The kinds of an Item, as in control.TreeEntry.
const (
	kindFile    = "file"
	kindDir     = "directory"
	kindLink    = "symlink"
	kindDeleted = "deleted"
)

// An Item is the state of one path.
type Item struct {
	Path    string
	Kind    string
	Mode    string // octal
	Size    int64  // of a file
	Content string // the hash of a file, or the target of a link
	Version []byte // the encoded vector of the synced version; nil if there is none
	Edited  bool   // the path has changed since that version

	hash func() string // computes Content, if that was not needed yet
}

// content returns Content, and reads the file for it if need be.
func (it *Item) content() string {
	if it.hash != nil {
		it.Content, it.hash = it.hash(), nil
	}
	return it.Content
}

// A Listing is a folder's paths, in the order of ComparePaths.
type Listing struct {
	Header
	Items iter.Seq2[Item, error] // an error ends it
	// Ignores reports whether the folder leaves a path out. It is nil if that is not known.
	Ignores func(path string) bool
}

// ComparePaths orders paths as a tree lists them: names in ascending order, a directory before its contents.
func ComparePaths(a, b string) int {
	rank := func(c byte) int {
		if c == '/' {
			return -1
		}
		return int(c)
	}
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return cmp.Compare(rank(a[i]), rank(b[i]))
		}
	}
	return cmp.Compare(len(a), len(b))
}

// Empty returns the listing of a folder that does not exist yet.
func Empty(name string) Listing {
	return Listing{Header: Header{Name: name}, Items: func(func(Item, error) bool) {}}
}
