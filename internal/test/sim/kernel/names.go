//go:build linux && (amd64 || arm64)

package kernel

import (
	"cmp"
	"encoding/binary"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

const umask = 0o022

// vacancy resolves a path at which a new name can be created.
func (k *Kernel) vacancy(dirfd int, path string, forDir bool) (place, errno) {
	p, err := k.locate(dirfd, path, stop, 0)
	switch {
	case err != 0:
		return p, err
	case p.link != nil:
		return p, unix.EEXIST
	case p.slash && !forDir:
		return p, unix.ENOENT
	case p.dir.disk.refuses(p.name):
		return p, unix.EINVAL
	}
	return p, 0
}

// create makes an inode with its first name.
func (n *inode) create(name string, mode uint32) (*link, errno) {
	if err := n.permit(unix.W_OK); err != 0 {
		return nil, err
	}
	if n.disk.refuses(name) {
		return nil, unix.EINVAL
	}
	if mode&unix.S_IFMT == unix.S_IFDIR && !n.disk.hasRoom(1) {
		return nil, unix.ENOSPC
	}
	made := n.disk.newInode(n.storedMode(mode))
	made.bare = n.bare || n == n.disk.root && name == n.disk.options.Bare
	made.logged = n.disk.kernel.calls
	l := &link{node: made}
	if made.isDir() {
		made.self = l
		made.mode |= n.mode & unix.S_ISGID
	}
	if n.mode&unix.S_ISGID != 0 {
		made.gid = n.gid
	}
	n.attach(l, name)
	n.notify(unix.IN_CREATE|made.dirBit(), 0, l.name)
	return l, 0
}

func (k *Kernel) mkdirat(a args) (int, errno) {
	p, err := k.vacancy(a.int(0), text(a[1]), true)
	if err == 0 {
		_, err = p.dir.create(p.name, unix.S_IFDIR|uint32(a[2])&0o1777&^umask)
	}
	return 0, err
}

func (k *Kernel) mknodat(a args) (int, errno) {
	kind := cmp.Or(uint32(a[2])&unix.S_IFMT, unix.S_IFREG)
	if kind != unix.S_IFREG && kind != unix.S_IFIFO && kind != unix.S_IFSOCK {
		return 0, unix.EPERM
	}
	p, err := k.vacancy(a.int(0), text(a[1]), false)
	if err == 0 {
		_, err = p.dir.create(p.name, kind|uint32(a[2])&0o7777&^umask)
	}
	return 0, err
}

func (k *Kernel) symlinkat(a args) (int, errno) {
	target := text(a[0])
	switch {
	case target == "":
		return 0, unix.ENOENT
	case len(target) >= unix.PathMax:
		return 0, unix.ENAMETOOLONG
	}
	p, err := k.vacancy(a.int(1), text(a[2]), false)
	if err != 0 {
		return 0, err
	}
	if p.dir.bare && target[0] != '/' {
		return 0, unix.EPERM
	}
	l, err := p.dir.create(p.name, unix.S_IFLNK|0o777)
	if err == 0 {
		l.node.target, l.node.size = strings.Clone(target), int64(len(target))
	}
	return 0, err
}

func (k *Kernel) readlinkat(a args) (int, errno) {
	path, out := text(a[1]), buffer(a[2], a[3])
	if _, rest, ok := cutDescriptor(path); ok && rest == "" {
		l, err := k.find(unix.AT_FDCWD, path, 0)
		switch {
		case err != 0:
			return 0, err
		case l.removed:
			return copy(out, l.path()+" (deleted)"), 0
		}
		return copy(out, l.path()), 0
	}
	l, err := k.find(a.int(0), path, unix.AT_SYMLINK_NOFOLLOW|unix.AT_EMPTY_PATH)
	switch {
	case err != 0:
		return 0, err
	case !l.node.is(unix.S_IFLNK):
		return 0, unix.EINVAL
	}
	return copy(out, l.node.target), 0
}

func (k *Kernel) linkat(a args) (int, errno) {
	flags := a.int(4) & unix.AT_EMPTY_PATH
	if a[4]&unix.AT_SYMLINK_FOLLOW == 0 {
		flags |= unix.AT_SYMLINK_NOFOLLOW
	}
	from, err := k.find(a.int(0), text(a[1]), flags)
	if err != 0 {
		return 0, err
	}
	to, err := k.vacancy(a.int(2), text(a[3]), false)
	if err != 0 {
		return 0, err
	}
	return 0, to.dir.addName(to.name, from.node)
}

// addName adds a hard link to a file.
func (n *inode) addName(name string, to *inode) errno {
	switch err := n.permit(unix.W_OK); {
	case to.disk != n.disk:
		return unix.EXDEV
	case err != 0:
		return err
	case to.isDir(), n.disk.options.NoHardLinks:
		return unix.EPERM
	case to.links == 0:
		return unix.ENOENT
	}
	l := &link{node: to}
	to.change()
	to.links++
	n.attach(l, name)
	to.notify(unix.IN_ATTRIB, 0, "")
	n.notify(unix.IN_CREATE, 0, l.name)
	return 0
}

func (k *Kernel) unlinkat(a args) (int, errno) {
	wantsDir := a[2]&unix.AT_REMOVEDIR != 0
	p, err := k.locate(a.int(0), text(a[1]), stop, 0)
	switch {
	case err != 0:
		return 0, err
	case p.isDots() && !wantsDir:
		return 0, unix.EISDIR
	case p.name == ".":
		return 0, unix.EINVAL
	case p.name == "..":
		return 0, unix.ENOTEMPTY
	case p.link == nil:
		return 0, unix.ENOENT
	case p.slash && !wantsDir && p.link.node.isDir():
		return 0, unix.EISDIR
	case p.slash && !wantsDir:
		return 0, unix.ENOTDIR
	}
	if err := p.link.mayGo(wantsDir); err != 0 {
		return 0, err
	}
	if len(p.link.node.entries) > 0 {
		return 0, unix.ENOTEMPTY
	}
	p.link.remove()
	return 0, 0
}

// mayGo checks that a name may be removed from its directory. asDir means that the call expects a directory.
func (l *link) mayGo(asDir bool) errno {
	switch err := l.dir.permit(unix.W_OK); {
	case err != 0:
		return err
	case asDir && !l.node.isDir():
		return unix.ENOTDIR
	case !asDir && l.node.isDir():
		return unix.EISDIR
	}
	return 0
}

func (l *link) remove() {
	l.unlink()
	if !l.node.isDir() {
		l.node.notify(unix.IN_ATTRIB, 0, "")
	}
	l.dropIfUnused()
	l.dir.notify(unix.IN_DELETE|l.node.dirBit(), 0, l.name)
}

// unlink removes a name permanently, and raises no event.
func (l *link) unlink() {
	l.detach()
	if l.node.links--; l.node.isDir() {
		l.node.links = 0
	}
}

func (k *Kernel) renameat(a args) (int, errno) {
	a[4] = 0
	return k.renameat2(a)
}

func (k *Kernel) renameat2(a args) (int, errno) {
	flags := a.int(4)
	if flags != 0 && flags != unix.RENAME_NOREPLACE && flags != unix.RENAME_EXCHANGE {
		return 0, unix.EINVAL
	}
	from, err := k.locate(a.int(0), text(a[1]), stop, 0)
	if err != 0 {
		return 0, err
	}
	to, err := k.locate(a.int(2), text(a[3]), stop, 0)
	if err != 0 {
		return 0, err
	}
	if err := checkRenamePaths(from, to, flags); err != 0 {
		return 0, err
	}
	exchange := flags == unix.RENAME_EXCHANGE
	switch {
	case exchange && from.dir.disk.options.NoExchange:
		return 0, unix.EINVAL
	case to.link == from.link && !exchange && to.name != from.link.name:
		to.link = nil // a case-insensitive disk adopts the new spelling
	case to.link != nil && to.link.node == from.link.node:
		return 0, 0
	}
	if err := checkRenameFiles(from, to, exchange); err != 0 {
		return 0, err
	}
	if exchange {
		k.exchange(from.link, to.link)
	} else {
		k.move(from.link, to)
	}
	return 0, 0
}

// checkRenamePaths checks the two paths themselves, in the same order as Linux.
func checkRenamePaths(from, to place, flags int) errno {
	exchange := flags == unix.RENAME_EXCHANGE
	switch {
	case from.dir.disk != to.dir.disk:
		return unix.EXDEV
	case from.isDots(), to.isDots() && flags != unix.RENAME_NOREPLACE:
		return unix.EBUSY
	case to.isDots():
		return unix.EEXIST
	case from.link == nil, exchange && to.link == nil:
		return unix.ENOENT
	case flags == unix.RENAME_NOREPLACE && to.link != nil:
		return unix.EEXIST
	case from.link.node.isAbove(to.dir), exchange && to.link.node.isAbove(from.dir), to.dir.disk.refuses(to.name):
		return unix.EINVAL
	case to.link != nil && to.link.node.isAbove(from.dir):
		return unix.ENOTEMPTY
	case exchange && to.slash && !to.link.node.isDir(), !from.link.node.isDir() && (from.slash || !exchange && to.slash):
		return unix.ENOTDIR
	}
	return 0
}

// checkRenameFiles checks the permissions, and the files at the two paths.
func checkRenameFiles(from, to place, exchange bool) errno {
	source := from.link.node
	err := cmp.Or(from.dir.permit(unix.W_OK), to.dir.permit(unix.W_OK))
	if to.link != nil && !exchange {
		err = cmp.Or(err, to.link.mayGo(source.isDir()))
	}
	if from.dir != to.dir { // the entry ".." of a directory changes
		if source.isDir() {
			err = cmp.Or(err, source.permit(unix.W_OK))
		}
		if exchange && to.link.node.isDir() {
			err = cmp.Or(err, to.link.node.permit(unix.W_OK))
		}
	}
	if err == 0 && !exchange && to.link != nil && len(to.link.node.entries) > 0 {
		return unix.ENOTEMPTY
	}
	return err
}

func (k *Kernel) move(l *link, to place) {
	dir, name, place := l.dir, l.name, to.dir.freePlace()
	l.detach()
	l.node.place = place
	if to.link != nil {
		to.link.unlink()
	}
	to.dir.attach(l, to.name)
	k.notifyMove(l, dir, name, to.link)
	if to.link != nil {
		to.link.dropIfUnused()
	}
}

func (k *Kernel) exchange(a, b *link) {
	dir, name := a.dir, a.name
	a.detach()
	b.detach()
	a.node.place, b.node.place = b.node.place, a.node.place
	b.dir.attach(a, b.name)
	dir.attach(b, name)
	k.notifyMove(a, dir, name, nil)
	k.notifyMove(b, a.dir, a.name, nil)
}

// list returns the entries of a directory, with "." and "..", in an order that depends on the seed.
func (n *inode) list() []link {
	listing := make([]link, 0, len(n.entries)+2)
	listing = append(listing, link{name: ".", node: n}, link{name: "..", node: cmp.Or(n.self.dir, n)})
	for _, l := range n.entries {
		listing = append(listing, *l)
	}
	salt := n.disk.salt
	slices.SortFunc(listing[2:], func(a, b link) int { return cmp.Compare(hash(salt, a.key), hash(salt, b.key)) })
	return listing
}

// getdents lists a directory as it was at the first call. POSIX does not specify whether later changes are visible.
func (f *file) getdents(a args) (int, errno) {
	const nameAt = 19 // in struct linux_dirent64
	n, out, filled := f.link.node, buffer(a[1], a[2]), 0
	switch {
	case !n.isDir():
		return 0, unix.ENOTDIR
	case n.links == 0:
		return 0, unix.ENOENT
	case f.offset == 0:
		f.listing = n.list()
	}
	for ; f.offset < int64(len(f.listing)); f.offset++ {
		l := &f.listing[f.offset]
		length := (nameAt + len(l.name) + 1 + 7) &^ 7
		if filled+length > len(out) {
			if filled == 0 {
				return 0, unix.EINVAL
			}
			break
		}
		entry := out[filled : filled+length]
		clear(entry)
		binary.NativeEndian.PutUint64(entry, l.node.id())
		binary.NativeEndian.PutUint64(entry[8:], uint64(f.offset+1))
		binary.NativeEndian.PutUint16(entry[16:], uint16(length))
		entry[18] = byte(l.node.mode >> 12)
		copy(entry[nameAt:], l.name)
		filled += length
	}
	return filled, 0
}
