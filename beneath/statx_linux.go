//go:build !portable

package beneath

import "golang.org/x/sys/unix"

// IsMount reports whether a file system is mounted at the directory path. A directory with its own device number that
// is not a mount is a subvolume, as in btrfs. Before Linux 5.8, IsMount always returns true.
func (r *Root) IsMount(path string) (bool, error) {
	if err := Valid(path); err != nil {
		return false, pathError("statx", path, err)
	}
	p, err := r.place(path)
	if err != nil {
		return false, pathError("statx", path, err)
	}
	defer p.close()
	var st unix.Statx_t
	err = retryEINTR(func() error {
		return unix.Statx(p.fd, p.name, unix.AT_SYMLINK_NOFOLLOW|unix.AT_NO_AUTOMOUNT, 0, &st)
	})
	known := st.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT != 0
	return !known || st.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0, pathError("statx", path, err)
}

func (p place) born() (int64, error) { return birthAt(p.fd, p.name, unix.AT_SYMLINK_NOFOLLOW) }
