package folder

import "resonate/internal/folder/statefile"

// IsRemoved reports whether the user has ended the folder with a state directory, which may be "". Only a command that
// names the folder may then sync it.
func IsRemoved(state string) bool { return state != "" && statefile.Removed.Exists(state) }

// SetRemoved stores what IsRemoved reports.
func SetRemoved(state string, removed bool) error {
	switch {
	case state == "" || IsRemoved(state) == removed:
		return nil
	case removed:
		return IgnoreMissing(statefile.Removed.Write(state, nil)) // the state may be lost
	default:
		return statefile.Removed.Remove(state)
	}
}
