//go:build unix && (!linux || portable)

package safefs

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const dirFlags = unix.O_RDONLY | unix.O_DIRECTORY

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
func (p nameInDir) unlink() error {
	info, err := p.lstat()
	if err != nil {
		return err
	}
	if info.Kind == Dir {
		return unix.EISDIR
	}
	return unix.Unlinkat(p.fd, p.name, 0)
}

func (p nameInDir) chmod(perm uint32) error {
	return retryEINTR(func() error { return unix.Fchmodat(p.fd, p.name, perm, unix.AT_SYMLINK_NOFOLLOW) })
}

const getLock = unix.F_GETLK

// BusyWriting has no leases on this system. A file counts as open while a program has locked it, or if justEmptied.
func (r *Root) BusyWriting(path string) (bool, error) {
	info, err := r.Lstat(path)
	return err == nil && (justEmptied(info) || info.Kind == File && r.InUse(path)), err
}

// Writers is BusyWritingTo, and also reports whether the answer is certain. On this system it never is.
func (r *Root) Writers(f *Reader) (busy, certain bool) {
	info, err := fstat(f.fd)
	return err == nil && justEmptied(info) || isLocked(f.fd), false
}

// justEmptied reports whether a file was created or truncated within the last second, and is still empty. A program is
// probably about to fill it, as an editor does that saves in place.
func justEmptied(info Info) bool {
	return info.Kind == File && info.Size == 0 && time.Since(time.Unix(0, info.MTime)).Abs() < time.Second
}

func freeBytes(st *unix.Statfs_t) uint64 {
	// FreeBSD reports a negative count once only the superuser's reserve is left.
	return uint64(max(int64(st.Bavail), 0)) * blockSize(st)
}

func blockSize(st *unix.Statfs_t) uint64 { return uint64(st.Bsize) }

// InUse reports whether a program has locked the regular file at path. Nothing else shows here that it is open.
func (r *Root) InUse(path string) bool {
	f, err := r.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	return isLocked(f.fd)
}
