package safefs

import (
	"io"
	"syscall"
)

// A Reader is a regular file, open for reading. Opening and closing an os.File takes more than twice as many system
// calls, which for a small file is most of the work. Its methods may be called concurrently, except Close, which must
// come last.
//
// On Windows it gives way to a program that needs the file for itself, and continues afterwards. If the file has been
// replaced by then, the error is ErrOtherInode.
type Reader struct {
	source
	path   string // for errors
	opened Info
}

// Open is like OpenFile, but returns the cheaper Reader.
func (r *Root) Open(path string) (*Reader, error) {
	fd, info, err := r.openRegular(r.fd, path, syscall.O_RDONLY)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return r.reader(fd, path, info), nil
}

// Read implements io.Reader.
func (f *Reader) Read(p []byte) (int, error) {
	n, err := f.read(p)
	return f.readResult(n, len(p), err)
}

// ReadAt implements io.ReaderAt.
func (f *Reader) ReadAt(p []byte, at int64) (n int, err error) {
	for n < len(p) && err == nil {
		var more int
		more, err = f.readAt(p[n:], at+int64(n))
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
	info, err := f.stat()
	return info, pathError("stat", f.path, err)
}

// Xattrs is Root.Xattrs for this file.
func (f *Reader) Xattrs() (list []Xattr, over []string, err error) {
	list, over, err = readXattrs(f.descriptor())
	return list, over, pathError("read the extended attributes of", f.path, err)
}

// Close implements io.Closer.
func (f *Reader) Close() error { return pathError("close", f.path, f.close()) }

// Descriptor returns the read-only file descriptor, for the functions of this package that take one.
func (f *Reader) Descriptor() int { return f.descriptor() }

// InfoOf describes an open file descriptor.
func InfoOf(file int) (Info, error) { return fstat(file) }
