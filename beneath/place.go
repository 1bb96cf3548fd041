package beneath

import (
	"io/fs"
	"math"
	"strings"

	"golang.org/x/sys/unix"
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
		unix.Close(p.fd)
	}
}

// lstat describes the file at p, without following a link.
func (p place) lstat() (Info, error) {
	var st unix.Stat_t
	if err := p.fstatat(&st); err != nil {
		return Info{}, err
	}
	return infoOf(&st), nil
}

func (p place) fstatat(st *unix.Stat_t) error {
	return retryEINTR(func() error { return unix.Fstatat(p.fd, p.name, st, unix.AT_SYMLINK_NOFOLLOW) })
}

func fstat(fd int) (Info, error) {
	var st unix.Stat_t
	if err := retryEINTR(func() error { return unix.Fstat(fd, &st) }); err != nil {
		return Info{}, err
	}
	return infoOf(&st), nil
}

func infoOf(st *unix.Stat_t) Info {
	return Info{
		Kind:   kindOf(uint32(st.Mode)),
		Mode:   uint32(st.Mode) & 0o7777,
		Size:   st.Size,
		MTime:  nanoseconds(st.Mtim),
		CTime:  nanoseconds(st.Ctim),
		UID:    st.Uid,
		GID:    st.Gid,
		Inode:  uint64(st.Ino),
		Device: uint64(st.Dev),
		Links:  uint64(st.Nlink),
	}
}

// nanoseconds returns t in nanoseconds since 1970, clamped to the range of int64: see Far.
func nanoseconds(t unix.Timespec) int64 {
	const last = math.MaxInt64 / 1_000_000_000 // the last second, which does not fit completely
	switch sec := int64(t.Sec); {
	case sec >= last:
		return math.MaxInt64
	case sec < -last:
		return math.MinInt64
	}
	return t.Nano()
}

// Far reports whether a time in an Info was clamped, because it is before 1678, or in 2262 or later.
func Far(ns int64) bool { return ns == math.MaxInt64 || ns == math.MinInt64 }

func kindOf(mode uint32) Kind {
	switch mode & unix.S_IFMT {
	case unix.S_IFREG:
		return File
	case unix.S_IFDIR:
		return Dir
	case unix.S_IFLNK:
		return Symlink
	}
	return Other
}
