//go:build !portable

package safefs

import (
	"golang.org/x/sys/unix"

	"resonate/pkg/sys/kernel"
)

// IsMount reports whether a file system is mounted at the directory path. A directory with its own device number that
// is not a mount is a subvolume, as in btrfs. If it cannot tell, IsMount returns true.
func (r *Root) IsMount(path string) (bool, error) {
	is, known, err := r.mountRoot(path)
	return err == nil && (is || !known), err
}

// IsKnownMount reports whether path is certainly a mount point, also of a bind mount.
func (r *Root) IsKnownMount(path string) bool {
	is, _, _ := r.mountRoot(path) // false after an error
	return is
}

func (r *Root) mountRoot(path string) (is, known bool, _ error) {
	if err := Valid(path); err != nil {
		return false, false, pathError("statx", path, err)
	}
	p, err := r.placeToStat(path)
	if err != nil {
		return false, false, pathError("statx", path, err)
	}
	defer p.close()
	var st unix.Statx_t
	err = retryEINTR(func() error {
		return kernel.Statx(p.fd, p.name, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT, 0, &st)
	})
	known = st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0
	if err == nil && !known {
		is, known = p.mountRootByRename()
		return is, known, nil
	}
	return st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, known, pathError("statx", path, err)
}

// mountRootByRename works before Linux 5.8, for a directory. A rename of "." always fails, and changes nothing: with
// EXDEV if the two directories are in different mounts, and otherwise with EBUSY.
func (p nameInDir) mountRootByRename() (is, known bool) {
	dir, err := walkBeneath(p.fd, p.name, dirFlags, 0)
	if err != nil {
		return false, false
	}
	defer unix.Close(dir)
	err = retryEINTR(func() error { return unix.Renameat(p.fd, ".", dir, ".") })
	return err == unix.EXDEV, err == unix.EXDEV || err == unix.EBUSY
}

func (p nameInDir) born() (int64, error) { return birthAt(p.fd, p.name, unix.AT_SYMLINK_NOFOLLOW) }

// refresh makes the kernel ask the file system for the stat of p, which it may have cached.
func (p nameInDir) refresh() {
	const flags = unix.AT_SYMLINK_NOFOLLOW | unix.AT_STATX_FORCE_SYNC
	_ = kernel.Statx(p.fd, p.name, flags, unix.STATX_BASIC_STATS, new(unix.Statx_t)) // the cache expires anyway
}
