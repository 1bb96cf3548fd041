package reconcile

import (
	"slices"

	"resonate/merkle"
)

// A node that crashes may lose versions that its peers already have. Its next stamp is greater than theirs, so by its
// vector the next version of such a path has seen them. That version therefore lists the lost stamps as a gap, and a
// node that holds a version from the gap keeps it as a conflict copy. A store cannot, so its reader does.

// Missed reports whether a was made without the content of b, although its vector may say otherwise.
func Missed(a, b *merkle.Entry) bool {
	return (a.Version.Missed(b.Version.Origin()) || isSibling(a, b)) && !isStandIn(b)
}

// isLostTo reports whether e is in a gap of the later version, and has content that would vanish without a copy.
func isLostTo(e, later *merkle.Entry) bool { return Missed(later, e) && needsCopy(later, e) }

// Outranks reports whether e is a real file, and crash remnants is what a crash has left in its place: an empty or
// zeroed file that is not newer. The real file then keeps the name, whatever the vectors say, and there is no conflict
// copy.
func Outranks(e, remnant *merkle.Entry) bool {
	return isCrashRemnant(remnant) && e != nil && e.Kind == merkle.File && e.Size > 0 && !isCrashRemnant(e) &&
		remnant.MTime <= e.MTime && e.Content != remnant.Content
}

func isCrashRemnant(e *merkle.Entry) bool {
	return e != nil && e.Version.Uncertainty != nil && e.Version.Uncertainty.CrashRemnant
}

// WithUncertainty returns e with the given uncertainty, or e itself if that is empty. If there are too many gaps, the
// first ones are dropped.
func WithUncertainty(e *merkle.Entry, d merkle.Uncertainty) *merkle.Entry {
	if len(d.Gaps) == 0 && !d.CrashRemnant {
		return e
	}
	v := e.Version
	v.Uncertainty = &merkle.Uncertainty{Gaps: slices.Clone(d.Gaps[max(0, len(d.Gaps)-merkle.MaxGaps):]), CrashRemnant: d.CrashRemnant}
	return e.WithVersion(v)
}

// joinUncertainties returns the uncertainty of a joined version: the winner's, and what the winner has not seen of the
// loser's gaps. Without those, the joined vector would claim operations that neither version includes.
func joinUncertainties(winner, loser merkle.Version) (d merkle.Uncertainty) {
	if winner.Uncertainty != nil {
		d = *winner.Uncertainty
	}
	if loser.Uncertainty == nil {
		return d
	}
	for _, g := range loser.Uncertainty.Gaps {
		if g.After = max(g.After, winner.Vector.Of(g.Node)); g.After < g.Last {
			d.Gaps = append(slices.Clip(d.Gaps), g)
		}
	}
	return d
}

// Keep returns a version that leaves the path as mine has it, and replaces theirs. mine may be nil.
func Keep(mine, theirs *merkle.Entry, by Author) *merkle.Entry {
	e := &merkle.Entry{Kind: merkle.Tombstone}
	e.Version = merkle.Version{Vector: theirs.Version.Vector, Author: by.Node, Stamp: by.Stamp, Token: theirs.Version.Token}
	var seen merkle.Vector
	if mine != nil {
		e.Attributes, e.Version.Created, seen = mine.Attributes, mine.Version.Created, mine.Version.Vector
	}
	if mine.Live() {
		e.Version.Content = mine.Version.Origin()
	}
	e.Version.Vector = e.Version.Vector.Join(seen).With(by.Node, by.Stamp)
	return WithUncertainty(e, joinUncertainties(merkle.Version{Vector: seen}, theirs.Version))
}
