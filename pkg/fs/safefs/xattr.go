package safefs

import (
	"errors"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// MaxXattrs bounds the extended attributes of one file or directory that are read: names and values together, in bytes.
const MaxXattrs = 512 << 10

// XattrsAreNew is true on a system where earlier releases did not read extended attributes.
const XattrsAreNew = runtime.GOOS == "darwin"

// An Xattr is one extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// A RefusedXattr is an attribute that could not be set, and why: the file system does not support it or has no room for
// it, or the user lacks permission.
type RefusedXattr struct {
	Name string
	Err  error
}

// Extended attributes outside the user namespace that are still properties of the file: see acl(5) and capabilities(7).
const (
	XattrAccessACL  = "system.posix_acl_access"
	XattrDefaultACL = "system.posix_acl_default"
	XattrCapability = "security.capability"
)

// errPrivilege means that file capabilities are not set here, because anyone who runs the file would gain them.
var errPrivilege = errors.New("it would give privileges to any user who runs the file")

// OwnXattr reports whether an extended attribute belongs to the file itself, and is read and set here. All others
// (trusted.*, labels of security modules, a file system's internal state) belong to the machine: they are neither read
// nor touched.
func OwnXattr(name string) bool {
	switch name {
	case XattrAccessACL, XattrDefaultACL, XattrCapability:
		return true
	}
	return strings.HasPrefix(name, "user.") && len(name) > len("user.")
}

// Xattrs returns the extended attributes (see OwnXattr) of a file or directory, in ascending order of name. Attributes
// beyond MaxXattrs are omitted, and named in over. The list is empty on file systems without such attributes, and
// on systems other than Linux and macOS. Package macattr says how those of macOS are named.
func (r *Root) Xattrs(path string) (list []Xattr, over []string, err error) {
	err = r.onOpen(path, func(fd int, _ Info) (err error) {
		list, over, err = readXattrs(fd)
		return err
	})
	return list, over, pathError("read the extended attributes of", path, err)
}

// SetXattrs replaces the extended attributes (see OwnXattr) of a file or directory with want. Attributes that Xattrs
// omits are kept. Those that cannot be set are returned in refused, and are not an error. Setting an access ACL may
// change the permission bits. The fault hook runs before each attribute is set or removed.
func (r *Root) SetXattrs(l Label, path string, want []Xattr) (refused []RefusedXattr, err error) {
	err = r.onOpen(path, func(fd int, _ Info) (err error) {
		defer r.unsynced.add(path)
		refused, err = r.writeXattrs(l, fd, want)
		return err
	})
	return refused, pathError("set the extended attributes of", path, err)
}

// FXattrs is Xattrs for an open file.
func FXattrs(f *os.File) (list []Xattr, over []string, err error) {
	defer runtime.KeepAlive(f)
	list, over, err = readXattrs(int(f.Fd()))
	return list, over, pathError("read the extended attributes of", f.Name(), err)
}

// FSetXattrs is SetXattrs for an open file that is not in place yet.
func (r *Root) FSetXattrs(l Label, f *os.File, want []Xattr) (refused []RefusedXattr, err error) {
	defer runtime.KeepAlive(f)
	refused, err = r.writeXattrs(l, int(f.Fd()), want)
	return refused, pathError("set the extended attributes of", f.Name(), err)
}

// onOpen calls do with a descriptor of the file or directory at path, open for its metadata, and with its stat.
func (r *Root) onOpen(path string, do func(fd int, info Info) error) error {
	if err := validDir(path); err != nil {
		return err
	}
	fd, err := r.openUnknown(r.fd, path, oMetadata)
	if err != nil {
		return err
	}
	defer closeFD(fd)
	info, err := fstat(fd)
	if err != nil {
		return err
	}
	if info.Kind != File && info.Kind != Dir {
		return ErrNotRegular
	}
	return do(fd, info)
}

func readXattrs(fd int) (list []Xattr, over []string, err error) {
	names, err := listXattrs(fd)
	if err != nil {
		return nil, nil, err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !OwnXattr(name) })
	slices.Sort(names)
	room := MaxXattrs
	for _, name := range names {
		value, err := getXattr(fd, name)
		if err == errNoXattr { // just removed
			continue
		}
		if err != nil && err != syscall.E2BIG { // a resource fork
			return nil, nil, err
		}
		if size := len(name) + len(value); size <= room && err == nil {
			room -= size
			list = append(list, Xattr{name, value})
		} else {
			over = append(over, name)
		}
	}
	return list, over, nil
}

// writeXattrs removes what is not wanted, and sets the rest in descending order of name: user attributes need a file
// that its owner may write, which an ACL set before them might forbid.
func (r *Root) writeXattrs(l Label, fd int, want []Xattr) (refused []RefusedXattr, err error) {
	have, _, err := readXattrs(fd)
	if err != nil {
		return nil, err
	}
	for _, x := range have {
		if slices.ContainsFunc(want, func(w Xattr) bool { return w.Name == x.Name }) {
			continue
		}
		err := r.At(l)
		if err == nil {
			err = removeXattr(fd, x.Name)
		}
		if err != nil && err != errNoXattr && !isXattrRefusal(err) {
			return nil, err
		}
	}
	for _, x := range slices.Backward(want) {
		has := func(h Xattr) bool { return h.Name == x.Name && string(h.Value) == string(x.Value) }
		if !OwnXattr(x.Name) || slices.ContainsFunc(have, has) {
			continue
		}
		err := r.At(l)
		switch {
		case err != nil:
		case x.Name == XattrCapability && !r.Capabilities:
			err = errPrivilege
		default:
			err = setXattr(fd, x.Name, x.Value)
		}
		switch {
		case isXattrRefusal(err):
			refused = append(refused, RefusedXattr{x.Name, err})
		case err != nil:
			return refused, err
		}
	}
	slices.Reverse(refused)
	return refused, nil
}

// isXattrRefusal reports whether an error means that the attribute is not supported or permitted, rather than that the
// disk or the kernel failed.
func isXattrRefusal(err error) bool {
	return slices.Contains(xattrRefusals, err)
}

var xattrRefusals = []error{
	errPrivilege, syscall.EPERM, syscall.EACCES, syscall.EOPNOTSUPP, syscall.ENOSYS, syscall.ENOSPC, syscall.EDQUOT,
	syscall.E2BIG, syscall.ERANGE, syscall.EINVAL,
	syscall.ENOTSUP, syscall.ENAMETOOLONG, syscall.EILSEQ, // macOS: a name has at most 127 bytes of UTF-8
}
