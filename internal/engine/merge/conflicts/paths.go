package conflicts

import (
	"iter"

	"resonate/internal/reconcile"
)

// Paths yields each conflict copy, its file, and the names of each split. It is called on the loop, after
// CountConflicts. It is no method, because a Replica exports those.
func Paths(r *Resolver) iter.Seq[string] {
	return func(yield func(string) bool) {
		for path := range r.copies {
			if c, _ := reconcile.ParseCopy(path); !yield(path) || !yield(r.copyOf(c)) {
				return
			}
		}
		for _, s := range r.o.Host.Splits() {
			if !yield(s.Old) || s.New != "" && !yield(s.New) {
				return
			}
		}
	}
}
