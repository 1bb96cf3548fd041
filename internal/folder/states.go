package folder

import (
	"os"
	"path/filepath"
	"time"

	"resonate/internal/folder/statefile"
)

// States returns the state directory of each of Folders, by the folder's path. Where several nodes have had a path, it
// is that of the last one. States does not touch the folders' disks, which may be missing or hang.
func States(stateHome string) map[string]string {
	states, newest := map[string]string{}, map[string]time.Time{}
	for _, state := range statesIn(filepath.Join(stateHome, programDir)) {
		info, err := os.Stat(statefile.Place.Path(state))
		if place := recordedPlace(state); err == nil && place != "" && !info.ModTime().Before(newest[place]) {
			states[place], newest[place] = state, info.ModTime()
		}
	}
	return states
}

// PlaceOf returns the path of the folder that has a state directory, as Folders lists it, or "".
func PlaceOf(state string) string { return recordedPlace(state) }
