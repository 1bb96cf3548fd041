package safefs

import (
	"os"
	"syscall"
)

// Reopen opens an existing regular file for reading and writing, to continue work on one of our own files. It never
// blocks. A link gives ErrOutside, and any other non-regular file ErrNotRegular.
func (r *Root) Reopen(l Label, path string) (_ *os.File, err error) {
	defer wrapError(&err, "open", path)
	if err := r.beforeOp(l, path); err != nil {
		return nil, err
	}
	fd, err := r.openBlocking(path, syscall.O_RDWR)
	if err != nil {
		return nil, err
	}
	return r.file(fd, path), nil
}

// openRegular opens a path below dir with an access mode (O_RDONLY or O_RDWR), and fails unless it is a regular file.
// Where it may, it leaves the access time alone, which then shows whether a user has read the file.
func (r *Root) openRegular(dir int, path string, mode int) (fd int, info Info, err error) {
	if err := Valid(path); err != nil {
		return -1, info, err
	}
	fd, err = r.openUnknown(dir, path, mode|oNoATime)
	if err == syscall.EPERM {
		fd, err = r.openUnknown(dir, path, mode)
	}
	if mode == syscall.O_RDWR && err == syscall.EISDIR {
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
		closeFD(fd)
		return -1, info, err
	}
	return fd, info, nil
}

// openUnknown opens the valid path, which may be of any type except a link or a socket.
func (r *Root) openUnknown(dir int, path string, mode int) (int, error) {
	fd, err := r.openIn(dir, path, mode|oNoFollow|oNoBlock, 0)
	if err == syscall.ENXIO || err == syscall.EOPNOTSUPP { // a socket
		return -1, ErrNotRegular
	}
	return fd, err
}

// openBlocking is openRegular with a blocking descriptor, for an os.File, which would poll a non-blocking one.
func (r *Root) openBlocking(path string, mode int) (int, error) {
	fd, _, err := r.openRegular(r.fd, path, mode)
	if err != nil {
		return -1, err
	}
	if err := setBlocking(fd); err != nil {
		closeFD(fd)
		return -1, err
	}
	return fd, nil
}
