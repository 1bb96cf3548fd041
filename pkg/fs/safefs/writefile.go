package safefs

import (
	"cmp"
	"syscall"
)

// WriteFile creates a new file with the given data, exactly the permission bits perm (07777) and mtime (nanoseconds
// since 1970), and returns its Info. The file has no extended attributes (see OwnXattr), not even inherited ones. For a
// small file, where system calls dominate, it costs half as much as Create and separate calls. After an error other
// than fs.ErrExist the file may be left behind.
func (r *Root) WriteFile(l Label, path string, data []byte, perm uint32, mtime int64) (_ Info, err error) {
	defer wrapError(&err, "write", path)
	if err := r.beforeOp(l, path); err != nil {
		return Info{}, err
	}
	defer r.unsynced.add(path)
	return r.writeFileIn(l, r.fd, path, plainFile{data: data, perm: perm, mtime: mtime})
}

// A plainFile holds the arguments of WriteFile.
type plainFile struct {
	data  []byte
	perm  uint32
	mtime int64
	bare  bool // it is known to have no extended attributes
}

// writeFileIn makes a file below an open directory.
func (r *Root) writeFileIn(l Label, dir int, path string, f plainFile) (Info, error) {
	fd, err := r.openIn(dir, path, syscall.O_CREAT|syscall.O_EXCL|syscall.O_RDWR|oNoFollow, f.perm)
	if err != nil {
		return Info{}, err
	}
	info, err := r.fill(l, fd, f)
	return r.seen(info), cmp.Or(err, closeFD(fd))
}

// fill writes the data and metadata of a new file, as described at WriteFile.
func (r *Root) fill(l Label, fd int, f plainFile) (Info, error) {
	for data := f.data; len(data) > 0; {
		n, err := retryEINTRInt(func() (int, error) { return writeFD(fd, data) })
		if err != nil {
			return Info{}, err
		}
		data = data[n:]
	}
	if !f.bare {
		if _, err := r.writeXattrs(l, fd, nil); err != nil {
			return Info{}, err
		}
	}
	if err := retryEINTR(func() error { return futimens(fd, f.mtime) }); err != nil {
		return Info{}, err
	}
	info, err := fstat(fd)
	if err != nil || info.Mode == f.perm || r.noChmod {
		return info, err
	}
	// The umask or an inherited ACL removed bits.
	if err := fchmod(fd, f.perm); err != nil {
		return Info{}, err
	}
	return fstat(fd)
}
