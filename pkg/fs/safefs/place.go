package safefs

import (
	"io/fs"
	"math"
	"strings"
)

// nameInDir is where an operation acts: a name in a directory that is held open.
type nameInDir struct {
	fd    int
	name  string
	owned bool  // fd is ours to close, not the root's
	held  *Root // the root that lends fd, if it is ours to release
}

// place finds the parent directory of path, which is valid. The caller closes it.
func (r *Root) place(path string) (nameInDir, error) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return r.borrow(r.fd, path)
	}
	if pinned := r.pins.now.Load(); pinned != nil && pinned.dir == path[:i] {
		return r.borrow(pinned.fd, path[i+1:])
	}
	fd, err := r.open(r.fd, path[:i], dirFlags, 0)
	if err != nil {
		return nameInDir{}, err
	}
	return nameInDir{fd: fd, name: path[i+1:], owned: true}, nil
}

// borrow returns a place in the root or in a pinned directory.
func (r *Root) borrow(fd int, name string) (nameInDir, error) {
	if !r.hold() {
		return nameInDir{}, fs.ErrClosed
	}
	return nameInDir{fd: fd, name: name, held: r}, nil
}

// at calls do with the place of a path, which is valid or ".".
func (r *Root) at(path string, do func(nameInDir) error) error {
	p, err := r.place(path)
	if err != nil {
		return err
	}
	defer p.close()
	return do(p)
}

func (p nameInDir) close() {
	if p.owned {
		closeFD(p.fd)
	}
	if p.held != nil {
		p.held.release()
	}
}

// IsClampedTime reports whether a time in an Info was clamped, because it is before 1678, or in 2262 or later.
func IsClampedTime(ns int64) bool { return ns == math.MaxInt64 || ns == math.MinInt64 }
