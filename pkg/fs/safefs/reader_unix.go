//go:build unix

package safefs

import "golang.org/x/sys/unix"

// A source is the descriptor of a Reader.
type source struct{ fd int }

func (*Root) reader(fd int, path string, info Info) *Reader { return &Reader{source{fd}, path, info} }

func (s source) read(p []byte) (int, error) {
	return retryEINTRInt(func() (int, error) { return unix.Read(s.fd, p) })
}

func (s source) readAt(p []byte, at int64) (int, error) {
	return retryEINTRInt(func() (int, error) { return unix.Pread(s.fd, p, at) })
}

func (s source) stat() (Info, error) { return fstat(s.fd) }

func (s source) descriptor() int { return s.fd }

func (s source) close() error { return unix.Close(s.fd) }
