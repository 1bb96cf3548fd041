package replica

import (
	"slices"
	"testing"
)

// startLazy starts a node that fetches what is read.
func startLazy(t testing.TB, name string) *node {
	t.Helper()
	n := newNode(t, name, nil)
	n.o.Lazy = true
	n.start()
	return n
}

// elsewhere returns the names of the files that the node's mount shows and its folder does not have.
func (n *node) elsewhere(dir string) []string {
	n.t.Helper()
	names := n.replica().ElsewhereIn(dir)
	slices.Sort(names)
	return names
}

func (n *node) fetch(path string) {
	n.t.Helper()
	if err := n.replica().Fetch(n.t.Context(), path); err != nil {
		n.t.Fatalf("fetch %s: %v", path, err)
	}
}

// A lazy node gets the names at once, a content when it is asked for, and all contents once it is no longer lazy.
func TestLazyNodeDownloadsFilesWhenTheyAreRead(t *testing.T) {
	t.Parallel()
	base := tree{"f": "one", "d/g": "two", "d/e/h": "three", "d/link": "-> g", "empty": "", "d/.resonateignore": "*.o\n"}.storable()
	a, b := startNode(t, "a", base), startLazy(t, "b")
	connect(a, b)
	until(t, "b knows all names", func() bool {
		return slices.Equal(b.elsewhere("d"), []string{"g"}) && slices.Equal(b.elsewhere("d/e"), []string{"h"})
	})
	settled(t, a, b)
	here := tree{"d/e/": "", "d/link": "-> g", "empty": "", "d/.resonateignore": "*.o\n"}.storable()
	eventually(t, "b has names alone", func() string { return b.tree().diff(here) })
	b.fetch("d/g")
	here["d/g"] = "two"
	eventually(t, "b has what was read", func() string { return b.tree().diff(here) })
	a.write("f", "one more")
	a.write("d/g", "two more")
	here["d/g"] = "two more"
	eventually(t, "b has the new version of what it has", func() string { return b.tree().diff(here) })
	settled(t, a, b)
	b.end()
	b.o.Lazy = false
	b.start()
	base["f"], base["d/g"] = "one more", "two more"
	holds(t, base, a, b)
}
