//go:build linux && (amd64 || arm64)

package kernel

import (
	"io/fs"
	"slices"

	"golang.org/x/sys/unix"
)

// A Tree is a copy of a file, or of a directory and its descendants. It shares the content, so it is cheap.
type Tree struct {
	attributes attributes
	target     string
	pages      []page
	entries    []treeEntry
}

type treeEntry struct {
	name string
	tree *Tree // shared by all hard links of one file
}

// Snapshot atomically copies the file or directory at path.
func (k *Kernel) Snapshot(path string) (*Tree, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	l, err := k.find(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW)
	if err != 0 {
		return nil, &fs.PathError{Op: "snapshot", Path: path, Err: err}
	}
	return l.node.snapshot(make(map[*inode]*Tree)), nil
}

func (n *inode) snapshot(copies map[*inode]*Tree) *Tree {
	if t := copies[n]; t != nil {
		return t
	}
	t := &Tree{attributes: n.attributes, target: n.target, pages: make([]page, len(n.pages))}
	copies[n] = t
	for i, p := range n.pages {
		t.pages[i].data = slices.Clip(p.data)
	}
	for _, l := range n.entries {
		t.entries = append(t.entries, treeEntry{l.name, l.node.snapshot(copies)})
	}
	return t
}

// Restore writes a copy to a path on any disk, and syncs that disk. As with cp -a, the files are new inodes with the
// old owners, modes, mtimes, extended attributes and hard links, and watchers get events for them.
//
// Anything that was at the path is removed. But a directory that replaces a directory keeps the existing inode.
func (k *Kernel) Restore(t *Tree, path string) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.calls++
	p, err := k.locate(unix.AT_FDCWD, path, stop, 0)
	if err == 0 {
		err = t.restore(p, make(map[*Tree]*inode))
	}
	if err != 0 {
		return &fs.PathError{Op: "restore", Path: path, Err: err}
	}
	l, _ := k.find(unix.AT_FDCWD, path, unix.AT_SYMLINK_NOFOLLOW)
	l.node.disk.sync()
	return nil
}

func (t *Tree) restore(p place, made map[*Tree]*inode) (err errno) {
	l, kind := p.link, t.attributes.mode&unix.S_IFMT
	if l != nil {
		l.node.empty()
		if kind != unix.S_IFDIR || !l.node.isDir() {
			l.remove()
			l = nil
		}
	}
	if n := made[t]; n != nil {
		return p.dir.addName(p.name, n)
	}
	if l == nil {
		if l, err = p.dir.create(p.name, kind|0o700); err != 0 {
			return err
		}
	}
	n := l.node
	made[t] = n
	for _, e := range t.entries {
		if err := e.tree.restore(place{dir: n, name: e.name, link: n.lookup(e.name)}, made); err != 0 {
			return err
		}
	}
	return t.fill(l)
}

// empty removes the contents of a directory.
func (n *inode) empty() {
	for len(n.entries) > 0 {
		l := n.entries[len(n.entries)-1]
		l.node.empty()
		l.remove()
	}
}

// fill gives a new inode the content and the attributes of the copy.
func (t *Tree) fill(l *link) errno {
	n := l.node
	n.change()
	n.pages = slices.Clone(t.pages)
	if !n.disk.hasRoom(n.blocksWith(0) - n.blocks) {
		n.pages = nil
		return unix.ENOSPC
	}
	a := t.attributes
	a.place = n.place
	a.links, a.ctime, a.reserved, a.storedSize = n.links, n.ctime, 0, a.size
	a.atime, a.mtime = n.disk.round(a.atime), n.disk.round(a.mtime)
	n.attributes, n.target = a, t.target
	n.recount()
	if n.is(unix.S_IFREG) {
		l.notify(unix.IN_MODIFY, false)
		l.notify(unix.IN_CLOSE_WRITE, false)
	}
	l.notify(unix.IN_ATTRIB, false)
	return 0
}
