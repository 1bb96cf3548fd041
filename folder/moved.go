package folder

import (
	"os"
	"path/filepath"
	"time"

	"resonate/beneath"
)

// LastState returns the state directory of the node that has the folder dir. If the marker is gone, it returns that of
// the last node that had a folder at this path. It returns "" if there is neither.
func LastState(dir, stateHome string) (last string) {
	if state, err := StateOf(dir, stateHome); err == nil {
		return state
	}
	var newest time.Time
	for _, state := range statesIn(filepath.Join(stateHome, programDir)) {
		st, err := os.Stat(filepath.Join(state, placeFile))
		if err == nil && recordedPlace(state) == dir && st.ModTime().After(newest) {
			last, newest = state, st.ModTime()
		}
	}
	return last
}

// MovedFrom returns the previous path of a folder that was renamed or moved since it was last claimed, or "". A copy
// has no previous path, because it becomes a new node.
func MovedFrom(dir, stateHome string) string {
	root, err := beneath.Open(dir)
	if err != nil {
		return ""
	}
	fo := &Folder{Root: root, o: Options{Dir: dir, StateHome: stateHome}}
	defer fo.Close()
	known, _ := fo.readMarker() // Claim reports the errors
	if known, _ = fo.findState(known); !known {
		return ""
	}
	if before := recordedPlace(fo.State); resolved(before) != resolved(dir) {
		return before
	}
	return ""
}
