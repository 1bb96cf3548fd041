package control

import "slices"

// This file lets the daemon, the commands and the page treat a [Split] like other conflicts.

// SplitAsCopy returns a split that has versions as if its old name were a conflict copy of the new one. It returns any
// other conflict as it is.
func SplitAsCopy(c Conflict) Conflict {
	if c.Split == nil || c.Split.Old == nil || c.Split.New == nil {
		return c
	}
	return Conflict{Path: c.Split.To, Mine: c.Split.New, Copies: []ConflictVersion{*c.Split.Old}}
}

// InResolvingOrder returns a sorted list of conflicts in the order in which to resolve them. A split directory takes
// its contents along, so it comes after the conflicts in it.
func InResolvingOrder(list []Conflict) []Conflict {
	isDirectory := func(c Conflict) bool { return c.Split != nil && c.Split.Directory }
	ordered := slices.DeleteFunc(slices.Clone(list), isDirectory)
	for _, c := range slices.Backward(list) {
		if isDirectory(c) {
			ordered = append(ordered, c)
		}
	}
	return ordered
}
