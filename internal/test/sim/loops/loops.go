// Package loops has the counters of a build with the sources of lockstep.CountLoops. In other builds they stay zero.
package loops

// Counts has the iterations of each loop so far. One goroutine runs at a time in the simulator, so it has no lock.
var Counts [1 << 15]int

// Places has the file, line and function of each counter.
var Places []string

// Over counts a library function's loop over s, and returns s.
func Over[S ~[]E, E any](counter int, s S) S {
	Counts[counter] += len(s)
	return s
}
