package folder

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// LastState returns the state directory of the node that has the folder dir. If the marker is gone, it returns that of
// the last node that had a folder at this path. It returns "" if there is neither.
func LastState(dir, stateHome string) (last string) {
	if state, err := StateOf(dir, stateHome); err == nil {
		return state
	}
	var newest time.Time
	for _, state := range statesIn(filepath.Join(stateHome, programDir)) {
		st, err := os.Stat(statefile.Place.Path(state))
		if err == nil && recordedPlace(state) == dir && st.ModTime().After(newest) {
			last, newest = state, st.ModTime()
		}
	}
	return last
}

// ask reports whether dir has a marker, and question holds for it. Claim reports the errors.
func ask(dir, stateHome string, question func(*Folder) bool) bool {
	root, err := safefs.Open(dir)
	if err != nil {
		return false
	}
	fo := &Folder{Root: root, o: Options{Dir: dir, StateHome: stateHome}, Portable: IsPortable(dir)}
	defer fo.Close()
	known, _ := fo.readMarker()
	return known && question(fo)
}

// HasNode reports whether dir is a synced folder that keeps its node at the next start.
func HasNode(dir, stateHome string) bool {
	return ask(dir, stateHome, func(fo *Folder) bool { return fo.findState(true) })
}

// MovedFrom returns the previous path of a folder that was renamed or moved since it was last claimed, or "". A copy
// has one only if its original is gone; otherwise it becomes a new node.
func MovedFrom(dir, stateHome string) string {
	if !HasNode(dir, stateHome) {
		return ""
	}
	if before := recordedPlace(LastState(dir, stateHome)); resolved(before) != resolved(dir) {
		return before
	}
	return ""
}

// RenamedFrom is MovedFrom for the very same directory. A copy may be a backup, whose original is only unplugged.
func RenamedFrom(dir, stateHome string) string {
	if !ask(dir, stateHome, func(fo *Folder) bool { return fo.findState(true) && !fo.isCopyElsewhere(fo.State) }) {
		return ""
	}
	return MovedFrom(dir, stateHome)
}

// isUnclaimedCopy reports whether the node in the marker of dir has last run in another directory.
func isUnclaimedCopy(dir string) bool {
	state := strings.TrimSuffix(statefile.StateNote.Text(dir), "\n")
	if state == "" { // as in a mount
		return false
	}
	if place := recordedPlace(state); place == "" || place == dir || !hasMarkerOf(dir, filepath.Base(state)) {
		return false
	}
	return ask(dir, "", func(fo *Folder) bool { return !fo.belongsTo(state) || fo.isCopyElsewhere(state) })
}
