//go:build !linux || portable

package safefs

// IsMount always returns true: on this system, any change of device number counts as a mount.
func (r *Root) IsMount(string) (bool, error) { return true, nil }

// IsKnownMount always returns false: on this system, only the device number shows a mount.
func (r *Root) IsKnownMount(string) bool { return false }

// born reports no time. On FreeBSD and macOS, setting an mtime that is older than the creation time also sets the
// creation time back, so a new file could pass for an old one that had its inode number.
func (p nameInDir) born() (int64, error) {
	_, err := p.lstat()
	return 0, err
}

// refresh does nothing: this system cannot be asked to drop a cached stat.
func (p nameInDir) refresh() {}
