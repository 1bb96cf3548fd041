package beneath

import (
	"io/fs"
	"math"
	"strings"
)

// place is where an operation acts: a name in a directory that is held open.
type place struct {
	fd    int
	name  string
	owned bool // fd is ours to close, not the root's
}

// place finds the parent directory of path, which is valid. The caller closes it.
func (r *Root) place(path string) (place, error) {
	if r.fd < 0 {
		return place{}, fs.ErrClosed
	}
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return place{fd: r.fd, name: path}, nil
	}
	if pinned := r.pins.now.Load(); pinned != nil && pinned.dir == path[:i] {
		return place{fd: pinned.fd, name: path[i+1:]}, nil
	}
	fd, err := r.open(r.fd, path[:i], dirFlags, 0)
	if err != nil {
		return place{}, err
	}
	return place{fd: fd, name: path[i+1:], owned: true}, nil
}

// at calls do with the place of a path, which is valid or ".".
func (r *Root) at(path string, do func(place) error) error {
	p, err := r.place(path)
	if err != nil {
		return err
	}
	defer p.close()
	return do(p)
}

func (p place) close() {
	if p.owned {
		closeFD(p.fd)
	}
}

// Far reports whether a time in an Info was clamped, because it is before 1678, or in 2262 or later.
func Far(ns int64) bool { return ns == math.MaxInt64 || ns == math.MinInt64 }
