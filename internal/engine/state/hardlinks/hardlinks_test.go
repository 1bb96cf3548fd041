package hardlinks

import (
	"slices"
	"testing"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/index"
	"resonate/internal/test/fixture"
	"resonate/merkle"
)

// add gives a path a synced version with a link ID, and a record with an inode.
func (x *Index) add(path string, id byte, inode uint64) {
	e := fixture.File("content", merkle.NodeID{1}, 1)
	e.Link = merkle.Hash{id}
	x.catalog.PutEntry(path, e)
	x.catalog.EnsureRecord(path).SetDisk(index.Disk{Kind: merkle.File, Inode: inode})
	x.Synced.Add(path, e)
	x.NoteInode(inode, path, e)
}

func TestSiblingsShareIDAndInode(t *testing.T) {
	x := New(new(catalog.Catalog))
	x.add("a", 1, 10)
	x.add("b", 1, 10)
	x.add("copy", 1, 11) // as on a file system without links
	if got := x.Siblings("a"); !slices.Equal(got, []string{"b"}) {
		t.Errorf("Siblings = %q, want b", got)
	}
	if all, some := x.SharedID([]string{"a", "b", "copy"}), x.SharedID([]string{"a", "b"}); all != (merkle.Hash{1}) || !some.IsZero() {
		t.Errorf("SharedID = %v for all names, %v for some; want the ID, and zero", all, some)
	}
}

func TestSmallerIDKeepsTheInode(t *testing.T) {
	x := New(new(catalog.Catalog))
	x.add("a", 1, 10)
	x.add("b", 1, 10)
	x.add("b", 2, 10) // a peer has made it a name of another file
	if got := x.Siblings("a"); got != nil || !slices.Equal(x.OtherNames("a"), []string{"b"}) {
		t.Errorf("Siblings = %q, OtherNames = %q; want none, and b", got, x.OtherNames("a"))
	}
	if x.MustLeave("a") || !x.MustLeave("b") {
		t.Errorf("MustLeave = %v for a, %v for b; want only b", x.MustLeave("a"), x.MustLeave("b"))
	}
	if x.add("a", 1, 11); x.MustLeave("b") {
		t.Error("b must leave an inode that it has alone")
	}
}
