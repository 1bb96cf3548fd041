package merkle

import "iter"

// Differences yields each path at which t and other have different entries, or only one of them has an entry. Neither
// tree may change meanwhile.
func (t *Tree) Differences(other *Tree) iter.Seq[string] {
	return func(yield func(string) bool) {
		for places := []BucketID{{}}; len(places) > 0; places = places[1:] {
			step := t.Compare(other.Level(places[0]))
			places = append(places, step.Ask...)
			for _, path := range append(step.Entries, step.Absent...) {
				if !yield(path) {
					return
				}
			}
			for _, top := range step.Subtrees {
				for path := range other.All(top) {
					if !yield(path) {
						return
					}
				}
			}
		}
	}
}
