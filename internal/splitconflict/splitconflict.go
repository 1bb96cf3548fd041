// Package splitconflict lets the daemon, the commands and the page treat a [control.Split] like other conflicts.
package splitconflict

import (
	"slices"

	"resonate/control"
)

// AsCopy returns a split that has versions as if its old name were a conflict copy of the new one. It returns any other
// conflict as it is.
func AsCopy(c control.Conflict) control.Conflict {
	if c.Split == nil || c.Split.Old == nil || c.Split.New == nil {
		return c
	}
	return control.Conflict{Path: c.Split.To, Mine: c.Split.New, Copies: []control.ConflictVersion{*c.Split.Old}}
}

// InResolvingOrder returns a sorted list of conflicts in the order in which to resolve them. A split directory takes
// its contents along, so it comes after the conflicts in it.
func InResolvingOrder(list []control.Conflict) []control.Conflict {
	isDirectory := func(c control.Conflict) bool { return c.Split != nil && c.Split.Directory }
	ordered := slices.DeleteFunc(slices.Clone(list), isDirectory)
	for _, c := range slices.Backward(list) {
		if isDirectory(c) {
			ordered = append(ordered, c)
		}
	}
	return ordered
}
