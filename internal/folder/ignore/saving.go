package ignore

import "slices"

// Keeps reports whether f certainly ignores everything that old does: it has all of old's patterns in the same order,
// and adds no negated one. Nil holds no rules.
func (f *File) Keeps(old *File) bool {
	kept := 0
	for i := range f.Len() {
		if kept < old.Len() && f.rules[i].Pattern == old.rules[kept].Pattern {
			kept++
		} else if f.rules[i].Negated {
			return false
		}
	}
	return kept == old.Len()
}

// Plus returns f's rules, followed by the new patterns of g that are not negated. The result ignores everything that f
// does.
func (f *File) Plus(g *File) *File {
	rules := slices.Clone(f.all())
	known := make(map[string]bool, len(rules))
	for _, r := range rules {
		known[r.Pattern] = true
	}
	for i := range g.Len() {
		if r := g.rules[i]; !r.Negated && !known[r.Pattern] {
			rules = append(rules, r)
		}
	}
	return &File{rules: rules}
}
