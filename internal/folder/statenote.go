package folder

import (
	"path/filepath"
	"strings"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// NoteState writes the path of a node's state directory into its claimed folder dir, for StateElsewhere.
func NoteState(dir, state string) error {
	root, err := safefs.Open(dir)
	if err != nil {
		return err
	}
	fo := &Folder{Root: root}
	defer fo.Close()
	if noted, _ := ReadSmall(root, stateNotePath); noted == state+"\n" || IsPortable(dir) {
		return nil
	}
	return fo.replaceSmall(stateNotePath, state+"\n")
}

// StateElsewhere returns the state directory of the folder dir if it exists on this machine, but not below stateHome.
// Otherwise it returns "". Claim would take such a folder from its node, and make a new one without its settings.
func StateElsewhere(dir, stateHome string) string {
	expected, err := StateOf(dir, stateHome)
	if err != nil || recordedPlace(expected) != "" || IsPortable(dir) {
		return ""
	}
	state := strings.TrimSuffix(statefile.StateNote.Text(dir), "\n") // an earlier release has written none
	if !filepath.IsAbs(state) || filepath.Base(state) != filepath.Base(expected) {
		return ""
	}
	if place := recordedPlace(state); place == "" || resolved(place) != resolved(dir) {
		return ""
	}
	return state
}

// StateOfCopy returns the state directory that the folder dir names, if dir is not the directory in which that node has
// last run. Otherwise it returns "".
func StateOfCopy(dir string) (state string) {
	ask(dir, "", func(fo *Folder) bool {
		if info, err := fo.Root.Info(); err == nil && !fo.Portable && !fo.Marker.madeFor(info, safefs.Birth(dir)) {
			state, _ = ReadSmall(fo.Root, stateNotePath) // a mount has none
		}
		return true
	})
	return strings.TrimSuffix(state, "\n")
}
