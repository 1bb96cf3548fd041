//go:build linux && (amd64 || arm64)

package kernel

import (
	"cmp"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// maxSymlinks is how many symbolic links Linux follows for one path.
const maxSymlinks = 40

// A place is the result of resolving a path.
type place struct {
	dir   *inode
	name  string // the last element, in the caller's memory
	link  *link  // nil if the name does not exist
	slash bool   // the path ends in a slash
}

// isDots reports whether the last element is "." or "..".
func (p place) isDots() bool { return p.name == "." || p.name == ".." }

// A walk is the resolution of one path.
type walk struct {
	kernel  *Kernel
	resolve uint64 // the flags of openat2(2)
	start   *inode
}

// An ending selects how a walk treats a symbolic link in the last element.
type ending uint8

const (
	stop        ending = iota // do not follow it, like calls that create or remove a name
	followSlash               // follow it only with a trailing slash
	followBare                // follow it only without a trailing slash, as O_CREAT does
	follow
)

func (e ending) follows(slash bool) bool {
	return e == follow || e == followSlash && slash || e == followBare && !slash
}

// cutDescriptor splits a path that goes through the /proc link of a simulated descriptor.
func cutDescriptor(path string) (fd int, rest string, ok bool) {
	if path, ok = strings.CutPrefix(path, "/proc/self/fd/"); !ok {
		return 0, "", false
	}
	number, rest, _ := strings.Cut(path, "/")
	fd, err := strconv.Atoi(number)
	return fd, rest, err == nil && fd >= FirstFD
}

// locate resolves a path relative to a directory. A path of the real machine counts as being on another file system.
func (k *Kernel) locate(dirfd int, path string, end ending, resolve uint64) (place, errno) {
	w := walk{kernel: k, resolve: resolve, start: k.top.root}
	switch {
	case path == "":
		return place{}, unix.ENOENT
	case len(path) >= unix.PathMax:
		return place{}, unix.ENAMETOOLONG
	case path[0] == '/' && !isOurPath(path), path[0] != '/' && dirfd < FirstFD:
		return place{}, unix.EXDEV
	case path[0] == '/':
		fd, rest, ok := cutDescriptor(path)
		if !ok {
			return w.along(path, end)
		}
		f, err := k.file(fd)
		switch {
		case err != 0 || f.link == nil:
			return place{}, unix.ENOENT
		case resolve != 0 || rest == "" && !end.follows(false):
			return place{}, unix.ELOOP
		case rest == "":
			return place{dir: f.link.dir, name: ".", link: f.link}, 0
		}
		dirfd, path = fd, rest
	}
	f, err := k.file(dirfd)
	if err != 0 {
		return place{}, err
	}
	if f.link == nil {
		return place{}, unix.ENOTDIR
	}
	w.start = f.link.node
	return w.along(path, end)
}

// find returns the link at a path. It supports AT_SYMLINK_NOFOLLOW and AT_EMPTY_PATH.
func (k *Kernel) find(dirfd int, path string, flags int) (*link, errno) {
	if path == "" && flags&unix.AT_EMPTY_PATH != 0 {
		f, err := k.file(dirfd)
		if err != 0 {
			return nil, err
		}
		if f.link == nil {
			return nil, unix.EINVAL
		}
		return f.link, 0
	}
	end := follow
	if flags&unix.AT_SYMLINK_NOFOLLOW != 0 {
		end = followSlash
	}
	p, err := k.locate(dirfd, path, end, 0)
	if err == 0 {
		err = p.exists()
	}
	return p.link, err
}

func (p place) exists() errno {
	switch {
	case p.link == nil:
		return unix.ENOENT
	case p.slash && !p.link.node.isDir():
		return unix.ENOTDIR
	}
	return 0
}

// along resolves a path from w.start. It does not recurse, since the simulator gives a call little stack.
func (w *walk) along(path string, end ending) (place, errno) {
	for dir, symlinks := w.start, 0; ; {
		if path[0] == '/' {
			if w.resolve&unix.RESOLVE_BENEATH != 0 {
				return place{}, unix.EXDEV
			}
			dir, path = w.kernel.top.root, cmp.Or(strings.TrimLeft(path, "/"), ".")
		}
		name, rest, slash := strings.Cut(path, "/")
		rest = strings.TrimLeft(rest, "/")
		switch l, err := w.step(dir, name); {
		case err != 0:
			return place{}, err
		case l != nil && l.node.is(unix.S_IFLNK) && (rest != "" || end.follows(slash)):
			if symlinks++; symlinks > maxSymlinks || w.resolve&unix.RESOLVE_NO_SYMLINKS != 0 {
				return place{}, unix.ELOOP
			}
			path = l.node.target + path[len(name):]
		case rest == "":
			return place{dir: dir, name: name, link: l, slash: slash}, 0
		case l == nil:
			return place{}, unix.ENOENT
		default:
			dir, path = l.node, rest
		}
	}
}

// step looks up one element.
func (w *walk) step(dir *inode, name string) (*link, errno) {
	if !dir.isDir() {
		return nil, unix.ENOTDIR
	}
	if err := dir.permit(unix.X_OK); err != 0 {
		return nil, err
	}
	var l *link
	switch {
	case name == ".." && dir == w.start && w.resolve&unix.RESOLVE_BENEATH != 0:
		return nil, unix.EXDEV
	case name == ".", name == ".." && dir.self.dir == nil:
		l = dir.self
	case name == "..":
		l = dir.self.dir.self
	case dir.links == 0:
		return nil, unix.ENOENT
	case len(name) > unix.NAME_MAX:
		return nil, unix.ENAMETOOLONG
	default:
		l = dir.lookup(name)
	}
	if l != nil && l.node.disk != dir.disk && w.resolve&unix.RESOLVE_NO_XDEV != 0 {
		return nil, unix.EXDEV
	}
	return l, 0
}
