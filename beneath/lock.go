package beneath

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// ErrLocked means that another process holds the lock on a file.
var ErrLocked = errors.New("locked by another process")

// Lock locks the regular file at path with flock(2), until the returned file is closed. It opens the file for writing
// if permitted, because NFS and SMB emulate flock with a byte-range lock, which requires that.
func (r *Root) Lock(l Label, path string) (*os.File, error) {
	fd, err := r.openBlocking(path, unix.O_RDWR)
	if err == unix.EACCES || err == unix.EPERM || err == unix.EROFS {
		fd, err = r.openBlocking(path, unix.O_RDONLY)
	}
	if err != nil {
		return nil, pathError("open", path, err)
	}
	if err = r.At(l); err == nil {
		err = retryEINTR(func() error { return unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) })
	}
	if err == nil {
		return r.file(fd, path), nil
	}
	unix.Close(fd)
	if errors.Is(err, unix.EWOULDBLOCK) {
		err = ErrLocked
	}
	return nil, pathError("lock", path, err)
}
