package renames

// Groups sorts paths into groups that are published together. The zero value has each path in a group of its own.
type Groups struct {
	toward  map[string]string // another path of the group, nearer to the one that names it
	renamed []string          // a path of each rename
}

// Rename joins the groups of two paths between which a file has moved.
func (g *Groups) Rename(from, to string) {
	g.Join(from, to)
	g.renamed = append(g.renamed, to)
}

// Join joins the groups of two paths.
func (g *Groups) Join(a, b string) {
	if g.toward == nil {
		g.toward = make(map[string]string)
	}
	a, b = g.name(a), g.name(b)
	g.toward[a], g.toward[b] = b, b
}

// name returns the path that stands for the group of a path.
func (g *Groups) name(path string) string {
	for {
		next, ok := g.toward[path]
		if !ok || next == path {
			return path
		}
		g.toward[path] = g.toward[next] // shortens the way for the next call
		path = next
	}
}

// HasRename reports whether Rename was called.
func (g *Groups) HasRename() bool { return len(g.renamed) > 0 }

// WithRenames returns the paths of each group that has a rename, in no order.
func (g *Groups) WithRenames() (groups [][]string) {
	index := make(map[string]int)
	for _, path := range g.renamed {
		name := g.name(path)
		if _, ok := index[name]; !ok {
			index[name] = len(groups)
			groups = append(groups, nil)
		}
	}
	for path := range g.toward {
		if i, ok := index[g.name(path)]; ok {
			groups[i] = append(groups[i], path)
		}
	}
	return groups
}
