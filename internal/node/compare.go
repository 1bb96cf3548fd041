package node

import (
	"time"

	"resonate/internal/control"
	"resonate/internal/engine/inspect/dryrun"
)

// maxExamples is how many paths of each kind a comparison names.
const maxExamples = 10

// A Comparison describes how the files and symbolic links of two trees differ.
type Comparison struct {
	Same      int
	Redated   int // of the same files, those whose dates differ by a second or more
	OnlyHere  Paths
	OnlyThere Paths
	Differing Paths
}

// Paths counts paths, and names the first few.
type Paths struct {
	Count    int
	Examples []string
}

func (p *Paths) add(path string) {
	if p.Count++; len(p.Examples) < maxExamples {
		p.Examples = append(p.Examples, path)
	}
}

// compareTrees compares two trees, which are read page by page in the order of control.TreeQuery.
func compareTrees(here, there func() (control.TreePage, error)) (c Comparison, err error) {
	a, b := &walk{next: here}, &walk{next: there}
	for {
		if err := a.fill(); err != nil {
			return c, err
		}
		if err := b.fill(); err != nil {
			return c, err
		}
		switch x, y := a.entries, b.entries; {
		case len(x) == 0 && len(y) == 0:
			return c, nil
		case len(y) == 0 || len(x) > 0 && dryrun.ComparePaths(x[0].Path, y[0].Path) < 0:
			c.only(&c.OnlyHere, a.take())
		case len(x) == 0 || x[0].Path != y[0].Path:
			c.only(&c.OnlyThere, b.take())
		default:
			c.both(a.take(), b.take())
		}
	}
}

func (c *Comparison) only(where *Paths, e control.TreeEntry) {
	if e.Kind != "directory" {
		where.add(e.Path)
	}
}

func (c *Comparison) both(a, b control.TreeEntry) {
	switch {
	case a.Kind == "directory" && b.Kind == "directory":
	case a.Kind == b.Kind && a.Hash == b.Hash && a.Target == b.Target:
		if c.Same++; a.Kind == "file" && a.MTime != nil && b.MTime != nil && a.MTime.Sub(*b.MTime).Abs() >= time.Second {
			c.Redated++
		}
	default:
		c.Differing.add(a.Path)
	}
}

// A walk iterates over a tree.
type walk struct {
	next    func() (control.TreePage, error)
	entries []control.TreeEntry // the rest of the current page
	last    bool                // there is no further page
}

// fill loads the next page if it is needed. Afterwards there are no entries only at the end of the tree.
func (w *walk) fill() error {
	if len(w.entries) > 0 || w.last {
		return nil
	}
	page, err := w.next()
	w.entries, w.last = page.Entries, !page.More || len(page.Entries) == 0
	return err
}

func (w *walk) take() control.TreeEntry {
	e := w.entries[0]
	w.entries = w.entries[1:]
	return e
}
