package folder

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"resonate/beneath"
	"resonate/ignore"
)

// One synced folder may lie in another. That is decided once, when the second of the two is made: it is refused, unless
// the outer one ignores the inner. Where both are there all the same, as one was moved or is another user's, the outer
// one leaves out all that is in the inner (ours.whole), whichever of them starts first.

// A NestedError refuses a folder because of another in it, or around it.
type NestedError struct{ Cause, Remedy string }

func (e *NestedError) Error() string { return e.Cause + ": " + e.Remedy }

// refuseNested returns an error where a new folder at dir would lie around another of this user's, or in one.
func refuseNested(o Options, dir string) error {
	at, home := resolved(dir), filepath.Join(o.StateHome, programDir)
	for _, state := range statesIn(home) {
		other := recordedPlace(state)
		there := resolved(other)
		if text, err := os.ReadFile(filepath.Join(there, MarkerPath)); err != nil || !isMarkerOf(string(text), filepath.Base(state)) {
			continue // it is gone from there
		}
		switch {
		case there == at:
		case Below(there)(at):
			if !leavesOut(o, there, state, at) {
				return &NestedError{fmt.Sprintf("folder %s lies inside the synced folder %s", dir, other),
					"move it out, or have it ignored there; if that one is not synced any more: resonate forget-folder " + other}
			}
		case Below(at)(there):
			if !leavesOut(o, at, filepath.Join(home, "none"), there) {
				rel, _ := filepath.Rel(at, there)
				return &NestedError{fmt.Sprintf("folder %s holds the synced folder %s", dir, rel), fmt.Sprintf(
					"leave that out by a line /%s/ in %s; if it is not synced any more: resonate forget-folder %s",
					filepath.ToSlash(rel), filepath.Join(dir, ignore.Name), other)}
			}
		}
	}
	return nil
}

// statesIn returns the state directories of all nodes that know where their folder is.
func statesIn(home string) []string {
	places, _ := filepath.Glob(filepath.Join(home, "*", placeFile))
	for i := range places {
		places[i] = filepath.Dir(places[i])
	}
	return places
}

func isMarkerOf(text, node string) bool {
	m, err := ParseMarker(text)
	return err == nil && m.Node.String() == node
}

// leavesOut tells whether the folder at outer, of the node with that state, ignores a directory in it.
func leavesOut(o Options, outer, state, inner string) bool {
	root, err := beneath.Open(outer)
	if err != nil {
		return false
	}
	defer root.Close()
	rules, err := newRules(root, state, o)
	rel, relErr := filepath.Rel(outer, inner)
	return err == nil && relErr == nil && rules.Ignored(filepath.ToSlash(rel), true)
}

// tellOuter has a daemon that may run on a folder around this one see that this is one.
func (fo *Folder) tellOuter() {
	if enclosing(filepath.Dir(fo.Root.Name())) != "" {
		_ = fo.Root.SetMTime("place.mtime", StateDir, time.Now().UnixNano()) // it finds out by its next scan, else
	}
}
