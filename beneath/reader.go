package beneath

import (
	"io"

	"golang.org/x/sys/unix"
)

// A Reader is a regular file, open for reading. Opening and closing an os.File takes more than twice as many system
// calls, which for a small file is most of the work. Its methods may be called concurrently, except Close, which must
// come last.
type Reader struct {
	fd     int
	path   string // for errors
	opened Info
}

// Open is like OpenFile, but returns the cheaper Reader.
func (r *Root) Open(path string) (*Reader, error) {
	fd, info, err := r.openRegular(r.fd, path, unix.O_RDONLY)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return &Reader{fd, path, info}, nil
}

// Read implements io.Reader.
func (f *Reader) Read(p []byte) (int, error) {
	n, err := retryEINTRInt(func() (int, error) { return unix.Read(f.fd, p) })
	return f.readResult(n, len(p), err)
}

// ReadAt implements io.ReaderAt.
func (f *Reader) ReadAt(p []byte, at int64) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = retryEINTRInt(func() (int, error) { return unix.Pread(f.fd, p[n:], at+int64(n)) })
		more, err = f.readResult(more, len(p)-n, err)
		n += more
	}
	return n, err
}

// readResult converts the result of read(2) to the conventions of io.Reader.
func (f *Reader) readResult(n, wanted int, err error) (int, error) {
	if err != nil {
		return 0, pathError("read", f.path, err)
	}
	if n == 0 && wanted > 0 {
		return 0, io.EOF
	}
	return n, nil
}

// Opened returns the file's Info from when it was opened.
func (f *Reader) Opened() Info { return f.opened }

// Stat returns the file's current Info.
func (f *Reader) Stat() (Info, error) {
	info, err := fstat(f.fd)
	return info, pathError("stat", f.path, err)
}

// Xattrs is Root.Xattrs for this file.
func (f *Reader) Xattrs() (list []Xattr, over []string, err error) {
	list, over, err = readXattrs(f.fd)
	return list, over, pathError("read the extended attributes of", f.path, err)
}

// Close implements io.Closer.
func (f *Reader) Close() error { return pathError("close", f.path, unix.Close(f.fd)) }

// Descriptor returns the read-only file descriptor, for the functions of this package that take one.
func (f *Reader) Descriptor() int { return f.fd }

// InfoOf describes an open file descriptor.
func InfoOf(file int) (Info, error) { return fstat(file) }
