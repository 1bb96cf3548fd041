package replica

import (
	"iter"

	"resonate/internal/engine/state/pathview"
	"resonate/merkle"
)

// This file implements pathview.View, through which other packages read the path table.

func (t *pathTable) Flags(path string) pathview.Flags {
	return pathview.Flags(t.at(path).facts) & (1<<pathview.FlagCount - 1)
}

func (t *pathTable) Count(flag pathview.Flags) int { return t.count(pathFlag(flag)) }

func (t *pathTable) With(flag pathview.Flags) iter.Seq[string] {
	return func(yield func(string) bool) {
		for path := range t.with(pathFlag(flag)) {
			if !yield(path) {
				return
			}
		}
	}
}

func (t *pathTable) Changes() iter.Seq2[string, *merkle.Attributes] {
	return func(yield func(string, *merkle.Attributes) bool) {
		for path, c := range t.changes() {
			if !yield(path, c.attrs) {
				return
			}
		}
		for path, held := range t.holds() {
			if !yield(path, held.attrs) {
				return
			}
		}
	}
}

func (t *pathTable) IsDeleted(path string) bool { return t.foundGone(path) }

func (t *pathTable) Versions(path string) (versions []*merkle.Entry) {
	for _, in := range t.at(path).incoming {
		versions = append(versions, in.theirs)
	}
	return versions
}

func (t *pathTable) IsInFlight(path string) bool { return t.isInFlight(path) }
