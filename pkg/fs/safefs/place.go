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
	owned bool     // fd is ours to close, not the root's
	dir   *openDir // the directory that lends fd, if it is ours to release
	held  *Root    // the root that lends fd, if it is ours to release
}

// place finds the parent directory of path, which is valid. The caller closes it.
func (r *Root) place(path string) (nameInDir, error) { return r.find(path, false) }

// placeToStat is place for a call that changes nothing and reads no content: see KeepDirs.
func (r *Root) placeToStat(path string) (nameInDir, error) { return r.find(path, true) }

func (r *Root) find(path string, reuse bool) (nameInDir, error) {
	i := strings.LastIndexByte(path, '/')
	if i < 0 {
		return r.borrow(r.fd, path)
	}
	pinned := r.pins.now.Load()
	if pinned != nil && pinned.dir == path[:i] {
		return r.borrow(pinned.fd, path[i+1:])
	}
	d, err := r.openParent(path[:i], reuse || pinned != nil && isBelow(path, pinned.dir)) // no user moves those
	if err != nil {
		return nameInDir{}, err
	}
	return nameInDir{fd: d.fd, name: path[i+1:], dir: d}, nil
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
	if p.dir != nil {
		p.dir.release()
	}
	if p.held != nil {
		p.held.release()
	}
}

// IsClampedTime reports whether a time in an Info was clamped, because it is before 1678, or in 2262 or later.
func IsClampedTime(ns int64) bool { return ns == math.MaxInt64 || ns == math.MinInt64 }
