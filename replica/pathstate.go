package replica

import (
	"iter"

	"resonate/control"
)

// A pathState is all that is known of a path at which something is under way, beside its entry in the tree and its
// record. Only the methods of pathTable change it: they keep the indexes in step.
type pathState struct {
	path   string
	facts  fact // that it has
	listed fact // in whose indexes it stands
	*seldom
}

// seldom has the values of facts that few paths have. Paths without any of them share an empty one.
type seldom struct {
	problem *control.Problem // troubled
	refusal *control.Problem // partlyRefused
}

// A fact is something that is known of a path, or a set of such.
type fact uint64

const (
	// What the user is told.
	troubled      fact = 1 << iota // it cannot be synchronised
	partlyRefused                  // some of it cannot be had on this disk
	badRules                       // it is a rule file that cannot be used

	factCount = iota
)

// Each of these notes the value of a fact. The zero value takes the fact away.

func (t *pathTable) setProblem(path string, v *control.Problem) {
	t.noteSeldom(path, troubled, v != nil).problem = v
}

func (t *pathTable) setRefusal(path string, v *control.Problem) {
	t.noteSeldom(path, partlyRefused, v != nil).refusal = v
}

// Each of these yields the paths that have a fact, with its value.

func (t *pathTable) problems() iter.Seq2[string, *control.Problem] {
	return values(t, troubled, func(p *pathState) *control.Problem { return p.problem })
}
