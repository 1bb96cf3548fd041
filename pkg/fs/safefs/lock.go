package safefs

import (
	"errors"
	"os"
	"syscall"

	"resonate/pkg/fs/flock"
)

// ErrLocked means that another process holds the lock on a file.
var ErrLocked = errors.New("locked by another process")

// Lock locks the regular file at path with flock(2), until the returned file is closed. It opens the file for writing
// if permitted, because NFS and SMB emulate flock with a byte-range lock, which requires that.
func (r *Root) Lock(l Label, path string) (*os.File, error) {
	fd, err := r.openBlocking(path, syscall.O_RDWR)
	if err == syscall.EACCES || err == syscall.EPERM || err == syscall.EROFS {
		fd, err = r.openBlocking(path, syscall.O_RDONLY)
	}
	if err != nil {
		return nil, pathError("open", path, err)
	}
	f := r.file(fd, path)
	if err = r.At(l); err == nil {
		err = flock.Try(f)
	}
	if err == nil {
		return f, nil
	}
	f.Close()
	if errors.Is(err, flock.ErrLocked) {
		err = ErrLocked
	}
	return nil, pathError("lock", path, err)
}
