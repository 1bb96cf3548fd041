package folder

import (
	"os"
	"path/filepath"

	"resonate/pkg/fs/durable"
)

// removedFile is in the state directory of a folder that its user has ended, without deleting that state.
const removedFile = "removed"

// IsRemoved reports whether the user has ended the folder with a state directory, which may be "". Only a command that
// names the folder may then sync it.
func IsRemoved(state string) bool {
	_, err := os.Lstat(filepath.Join(state, removedFile))
	return state != "" && err == nil
}

// SetRemoved stores what IsRemoved reports.
func SetRemoved(state string, removed bool) error {
	switch path := filepath.Join(state, removedFile); {
	case state == "" || IsRemoved(state) == removed:
		return nil
	case removed:
		return IgnoreMissing(durable.ReplaceFile(path, nil)) // the state may be lost
	default:
		return durable.Remove(path)
	}
}
