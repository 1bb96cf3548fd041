//go:build !linux

package beneath

import (
	"os"

	"golang.org/x/sys/unix"
)

const (
	dirFlags      = unix.O_RDONLY | unix.O_DIRECTORY
	mountReadOnly = unix.MNT_RDONLY
)

// openBeneath is the opener that walks the path element by element.
func openBeneath(root int, path string, flags int, perm uint32) (int, error) {
	return walkBeneath(root, path, flags, perm)
}

// readEntries lists an open directory, and closes it. The kinds stay unknown, because package os would look them up by
// path.
func readEntries(fd int) ([]Entry, error) {
	d := os.NewFile(uintptr(fd), "")
	defer d.Close()
	names, err := d.Readdirnames(-1)
	if err != nil {
		return nil, err
	}
	entries := make([]Entry, len(names))
	for i, name := range names {
		entries[i].Name = name
	}
	return entries, nil
}

// unlink checks the type first, because some of these systems let the superuser unlink a directory.
func (p place) unlink() error {
	info, err := p.lstat()
	if err != nil {
		return err
	}
	if info.Kind == Dir {
		return unix.EISDIR
	}
	return unix.Unlinkat(p.fd, p.name, 0)
}

func (p place) chmod(perm uint32) error {
	return retryEINTR(func() error { return unix.Fchmodat(p.fd, p.name, perm, unix.AT_SYMLINK_NOFOLLOW) })
}

// BusyWriting always returns false on this system.
func (r *Root) BusyWriting(path string) (bool, error) { return false, nil }

// BusyWritingTo always returns false on this system.
func (r *Root) BusyWritingTo(*Reader) bool { return false }

func syncFS(fd int) error {
	if err := unix.Sync(); err != nil {
		return err
	}
	return unix.Fsync(fd)
}

func freeBytes(st *unix.Statfs_t) uint64 {
	// FreeBSD reports a negative count once only the superuser's reserve is left.
	return uint64(max(int64(st.Bavail), 0)) * blockSize(st)
}

func inMemory(st *unix.Statfs_t) bool { return unix.ByteSliceToString(st.Fstypename[:]) == "tmpfs" }

func blockSize(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }

// StartWriting does nothing on this system.
func StartWriting(*os.File) {}
