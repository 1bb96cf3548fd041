package merkle

import (
	"maps"
	"slices"
)

// SortedNodes returns the keys of m in order.
func SortedNodes[V any](m map[NodeID]V) []NodeID {
	return slices.SortedFunc(maps.Keys(m), func(a, b NodeID) int { return slices.Compare(a[:], b[:]) })
}
