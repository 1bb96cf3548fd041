package folder

import (
	"io"
	"os"
	"path/filepath"

	"resonate/internal/folder/statefile"
	"resonate/pkg/fs/safefs"
)

// A directory without a marker may be the mount point of a missing disk, or a folder that was emptied. A directory that
// was deleted and created again is neither: it is on the folder's disk, and younger than the folder's last marker.

// IsRecreated reports whether dir is an empty directory that has replaced a deleted folder.
func IsRecreated(dir, stateHome string) bool {
	root, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer root.Close()
	if _, err := root.Readdirnames(1); err != io.EOF {
		return false
	}
	state := LastState(dir, stateHome)
	return state != "" && wasRecreated(state)
}

// Replacement returns the ID of the node that has started in the recreated directory of the node with this state
// directory, or "".
func Replacement(state string) string {
	if !wasRecreated(state) {
		return ""
	}
	next, err := StateOf(recordedPlace(state), filepath.Dir(filepath.Dir(state)))
	if err != nil {
		return ""
	}
	return filepath.Base(next)
}

// wasRecreated reports whether the folder of the node with this state directory is gone, and a new directory on the
// same disk has its path. It is false on a file system without creation times.
func wasRecreated(state string) bool {
	dir := recordedPlace(state)
	marker, invalid := ParseMarker(statefile.Marker.Text(state))
	written, missing := os.Stat(statefile.Marker.Path(state))
	if dir == "" || invalid != nil || missing != nil {
		return false
	}
	root, err := safefs.Open(dir)
	if err != nil {
		return false
	}
	defer root.Close()
	info, err := root.Info()
	birth := safefs.Birth(dir)
	isNew := marker.Birth != 0 && birth != marker.Birth && birth >= written.ModTime().UnixNano()
	return err == nil && isNew && info.Device == marker.Device && !IsRemoved(state) && !HasFolder(state)
}
