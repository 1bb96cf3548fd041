//go:build !linux || portable

package beneath

// IsMount always returns true: on this system, any change of device number counts as a mount.
func (r *Root) IsMount(string) (bool, error) { return true, nil }
