package catalog

import (
	"fmt"
	"slices"
	"testing"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

func TestDirtyNamesAreListedOnce(t *testing.T) {
	var s dirtySet
	first := []string{"a", "c"}
	s.addNames("d", first)
	s.addNames("d", []string{"b", "c"})
	s.addNames("d", first)
	s.addNames("", []string{"top"})
	s.Add("single")
	want := []string{"d/a", "d/b", "d/c", "single", "top"}
	if got := slices.Sorted(s.All()); !slices.Equal(got, want) || s.Len() != len(want) {
		t.Errorf("got %q and a length of %d, want %q", got, s.Len(), want)
	}
	for _, path := range append(want, "d", "d/bb", "a") {
		if got := s.has(path); got != slices.Contains(want, path) {
			t.Errorf("Has(%q) = %v", path, got)
		}
	}
}

// stores is a host that stores what the catalog has.
type stores struct {
	Host
	cat **Catalog
}

func (h stores) Save(path string) index.Change { return (*h.cat).Stored(path, false) }

func (stores) Committed(error, []index.Change) {}

// TestListedNamesAreGatheredAsTheyAre has names that have changed again since they were listed.
func TestListedNamesAreGatheredAsTheyAre(t *testing.T) {
	var cat *Catalog
	cat = New(Options{Host: stores{cat: &cat}})
	for name, stamp := range map[string]merkle.Stamp{"a": 1, "b": 1, "c": 1, "d": 1, "e": 2, "h": 2, "i": 2} {
		cat.Tree.Put("x/"+name, &merkle.Entry{Kind: merkle.Tombstone, Version: merkle.Version{Stamp: stamp}})
	}
	cat.MarkNamesChanged("x", []string{"a", "b", "c", "d", "e", "f", "g", "h", "i"})
	cat.MarkChanged("x/c")
	cat.EnsureRecord("x/h").Inode = 7
	var got []string
	for _, c := range cat.gather() {
		var stamp merkle.Stamp
		if c.Record != nil {
			stamp = c.Record.Entry.Version.Stamp
		}
		got = append(got, fmt.Sprintf("%s%s %d", c.Path, c.Names, stamp))
	}
	if want := []string{"x/c[] 1", "x[a b] 1", "x[d] 1", "x[e] 2", "x[f g] 0", "x/h[] 2", "x[i] 2"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestListedNamesAreDirtyAfterAFailedCommit(t *testing.T) {
	var cat *Catalog
	cat = New(Options{Host: stores{cat: &cat}})
	cat.MarkNamesChanged("x", []string{"a", "b"})
	cat.commitEnded(ErrChanged, cat.gather())
	if got, want := slices.Sorted(cat.dirty.All()), []string{"x/a", "x/b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
