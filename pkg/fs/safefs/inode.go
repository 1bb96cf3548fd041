package safefs

import (
	"cmp"
	"errors"
	"io/fs"
)

// ErrOtherInode means that a path names another file or directory than the expected one.
var ErrOtherInode = errors.New("it was replaced by another file")

// An Inode is the file or directory that is expected at a path. If a program has renamed another file to that path, its
// methods change nothing and fail with ErrOtherInode.
type Inode struct {
	root   *Root
	path   string
	number uint64
}

// Expect returns the inode with a number at a path.
func (r *Root) Expect(path string, number uint64) Inode { return Inode{r, path, number} }

// Chmod is Root.Chmod. A file that cannot be opened is changed by name, without the inode check.
func (i Inode) Chmod(l Label, perm uint32) error {
	if err := cmp.Or(validDir(i.path), i.root.At(l)); err != nil {
		return pathError("chmod", i.path, err)
	}
	defer i.root.unsynced.add(i.path)
	err := i.onOpen(func(fd int) error { return fchmod(fd, perm) })
	if errors.Is(err, fs.ErrPermission) {
		err = i.root.at(i.path, func(p nameInDir) error { return p.chmod(perm) })
	}
	return pathError("chmod", i.path, err)
}

// SetXattrs is Root.SetXattrs.
func (i Inode) SetXattrs(l Label, want []Xattr) (refused []RefusedXattr, err error) {
	err = i.onOpen(func(fd int) (err error) {
		refused, err = i.root.writeXattrs(l, fd, want)
		return err
	})
	return refused, pathError("set the extended attributes of", i.path, err)
}

func (i Inode) onOpen(do func(fd int) error) error {
	return i.root.onOpen(i.path, func(fd int, info Info) error {
		if info.Inode != i.number {
			return ErrOtherInode
		}
		return do(fd)
	})
}
