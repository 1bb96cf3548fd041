package beneath

import (
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// Reopen opens an existing regular file for reading and writing, to continue work on one of our own files. It never
// blocks. A link gives ErrOutside, and any other non-regular file ErrNotRegular.
func (r *Root) Reopen(l Label, path string) (*os.File, error) {
	fd, err := r.reopen(l, path)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return r.file(fd, path), nil
}

func (r *Root) reopen(l Label, path string) (int, error) {
	if err := r.beforeOp(l, path); err != nil {
		return -1, err
	}
	return r.openBlocking(path, unix.O_RDWR)
}

// openRegular opens path with an access mode (O_RDONLY or O_RDWR), and fails unless it is a regular file.
func (r *Root) openRegular(path string, mode int) (fd int, info Info, err error) {
	return r.openRegularIn(r.fd, path, mode)
}

// openRegularIn is openRegular for a path below an open directory.
func (r *Root) openRegularIn(dir int, path string, mode int) (fd int, info Info, err error) {
	if err := Valid(path); err != nil {
		return -1, info, err
	}
	fd, err = r.openUnknown(dir, path, mode)
	if mode == unix.O_RDWR && err == unix.EISDIR {
		return -1, info, ErrNotRegular
	}
	if err != nil {
		return -1, info, err
	}
	info, err = fstat(fd)
	if err == nil && info.Kind != File {
		err = ErrNotRegular
	}
	if err != nil {
		unix.Close(fd)
		return -1, info, err
	}
	return fd, info, nil
}

// openUnknown opens the valid path, which may be of any type except a link or a socket.
func (r *Root) openUnknown(dir int, path string, mode int) (int, error) {
	if r.fd < 0 {
		return -1, fs.ErrClosed
	}
	fd, err := r.open(dir, path, mode|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_NOCTTY, 0)
	if err == unix.ENXIO || err == unix.EOPNOTSUPP { // a socket
		return -1, ErrNotRegular
	}
	return fd, err
}

// openBlocking is openRegular with a blocking descriptor, for an os.File, which would poll a non-blocking one.
func (r *Root) openBlocking(path string, mode int) (int, error) {
	fd, _, err := r.openRegular(path, mode)
	if err != nil {
		return -1, err
	}
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, 0); err != nil {
		unix.Close(fd)
		return -1, err
	}
	return fd, nil
}
