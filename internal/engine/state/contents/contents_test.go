package contents

import (
	"strings"
	"testing"

	"resonate/internal/test/fixture"
)

func TestFindReturnsOnlyWhatIsOnDisk(t *testing.T) {
	f := fixture.New(t)
	x := New(f.Catalog, MinSize+1)
	want := func(what, got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	small, first := f.Sync("small", "1"), f.Sync("f", strings.Repeat("1", MinSize))
	want("a small file", x.Find(small), "")
	want("a large file", x.Find(first), "f")
	second := f.Sync("f", strings.Repeat("2", MinSize+1))
	x.Note("f", second)
	want("a replaced content", x.Find(first), "")
	want("its successor", x.Find(second), "f")
	if x.HasSize(first.Size) || !x.HasSize(second.Size) {
		t.Errorf("HasSize = %v below the limit and %v at it", x.HasSize(first.Size), x.HasSize(second.Size))
	}
	f.Catalog.SetRecord("f", nil)
	want("an evicted file", x.Find(second), "")
}
