//go:build linux && (amd64 || arm64)

package kernel

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// An xattr is an extended attribute. A disk supports only the "user" namespace.
type xattr struct{ name, value string }

// xattrRoom is about the space that ext4 has for the attributes of one inode: they share a block.
const xattrRoom = 4000

// findXattr checks the name and the permission, and returns the index of the attribute, or -1.
func (n *inode) findXattr(name string, want uint32) (int, errno) {
	switch {
	case name == "" || len(name) > unix.NAME_MAX:
		return 0, unix.ERANGE
	case !strings.HasPrefix(name, "user."), n.bare:
		return 0, unix.EOPNOTSUPP
	case n.isDir() || n.is(unix.S_IFREG):
		return slices.IndexFunc(n.xattrs, func(x xattr) bool { return x.name == name }), n.permit(want)
	case want == unix.W_OK:
		return 0, unix.EPERM
	}
	return 0, unix.ENODATA
}

// handOut copies a value to the caller. A caller that passes no buffer gets only the length.
func handOut(value string, out []byte) (int, errno) {
	if len(out) > 0 && len(out) < len(value) {
		return 0, unix.ERANGE
	}
	copy(out, value)
	return len(value), 0
}

func getxattr(l *link, a args) (int, errno) {
	i, err := l.node.findXattr(text(a[1]), unix.R_OK)
	switch {
	case err != 0:
		return 0, err
	case i < 0:
		return 0, unix.ENODATA
	}
	return handOut(l.node.xattrs[i].value, buffer(a[2], a[3]))
}

func listxattr(l *link, a args) (int, errno) {
	names := ""
	for _, x := range l.node.xattrs {
		names += x.name + "\x00"
	}
	return handOut(names, buffer(a[1], a[2]))
}

func setxattr(l *link, a args) (int, errno) {
	set := xattr{strings.Clone(text(a[1])), string(buffer(a[2], a[3]))}
	i, err := l.node.findXattr(set.name, unix.W_OK)
	switch {
	case err != 0:
		return 0, err
	case i >= 0 && a[4]&unix.XATTR_CREATE != 0:
		return 0, unix.EEXIST
	case i < 0 && a[4]&unix.XATTR_REPLACE != 0:
		return 0, unix.ENODATA
	}
	xattrs, size := slices.Clone(l.node.xattrs), 0
	if i < 0 {
		xattrs = append(xattrs, set)
	} else {
		xattrs[i] = set
	}
	for _, x := range xattrs {
		size += len(x.name) + len(x.value)
	}
	if size > xattrRoom {
		return 0, unix.ENOSPC
	}
	l.setXattrs(xattrs)
	return 0, 0
}

func removexattr(l *link, a args) (int, errno) {
	i, err := l.node.findXattr(text(a[1]), unix.W_OK)
	switch {
	case err != 0:
		return 0, err
	case i < 0:
		return 0, unix.ENODATA
	}
	l.setXattrs(slices.Delete(slices.Clone(l.node.xattrs), i, i+1))
	return 0, 0
}

func (l *link) setXattrs(xattrs []xattr) {
	l.node.change()
	l.node.xattrs = xattrs
	l.notify(unix.IN_ATTRIB, false)
}
