//go:build linux && (amd64 || arm64)

package kernel

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// An inode is a file of any type.
type inode struct {
	attributes
	disk   *Disk
	number uint64
	born   int64
	bare   bool // see DiskOptions.Bare

	target  string  // of a symbolic link
	entries []*link // of a directory, sorted by key
	self    *link   // the only name of a directory
	pages   []page  // of a regular file; pages after the last are holes
	blocks  int64   // how many disk pages it uses

	logged uint64 // the last call that has changed its attributes
	dirty  bool   // it is in Disk.dirty
	failed bool   // a write has failed, and fsync has not reported it

	opens    []*file // open files, except those with O_PATH
	handles  int     // all open files
	watches  []*watch
	mappings []*mapping
}

// attributes are the fields of an inode that the journal records.
type attributes struct {
	mode, uid, gid, links uint32
	size                  int64
	storedSize            int64 // as of the last sync or truncation: ext4 may write the rest much later
	reserved              int64 // this many pages from the start are allocated, written or not
	atime, mtime, ctime   int64
	place                 uint64  // see DiskOptions.PositionalIDs
	xattrs                []xattr // never changed in place
}

func (n *inode) is(kind uint32) bool { return n.mode&unix.S_IFMT == kind }
func (n *inode) isDir() bool         { return n.is(unix.S_IFDIR) }

// storedMode returns what the disk stores of a mode: see DiskOptions.Bare.
func (n *inode) storedMode(mode uint32) uint32 {
	switch kind := mode & unix.S_IFMT; {
	case n.bare && kind == unix.S_IFDIR:
		return kind | 0o755
	case n.bare && kind == unix.S_IFREG:
		return kind | 0o444 | mode&0o200
	}
	return mode
}

// permit checks the permission bits for R_OK, W_OK and X_OK.
func (n *inode) permit(want uint32) errno {
	k, bits := n.disk.kernel, n.mode
	switch {
	case want&unix.W_OK != 0 && n.disk == k.top:
		return unix.EROFS
	case k.options.UID == 0:
		return 0
	case k.options.UID == n.uid:
		bits >>= 6
	case k.options.GID == n.gid:
		bits >>= 3
	}
	if bits&want != want {
		return unix.EACCES
	}
	return 0
}

// change must be called before an attribute is changed. It journals the old attributes, and sets the ctime.
func (n *inode) change() {
	if calls := n.disk.kernel.calls; n.logged != calls {
		n.logged = calls
		n.disk.log(record{kind: changed, node: n, before: n.attributes})
		n.ctime = n.disk.now()
	}
}

// modify is like change, for a change of the content.
func (n *inode) modify() {
	n.change()
	n.mtime = n.ctime
}

// A link is a name of an inode. It moves with a rename, like a dentry in Linux. So an open file knows under which name
// to raise its events.
type link struct {
	dir       *inode // nil for "/"
	name, key string // key is the form in which the disk compares names
	node      *inode
	removed   bool
	holds     int // open files, and links in this directory that are held
}

func (l *link) path() string {
	if l.dir == nil {
		return ""
	}
	return l.dir.self.path() + "/" + l.name
}

// hold keeps a link, and the directories above it, from being dropped when they are removed.
func (l *link) hold() {
	if l.holds++; l.holds == 1 && l.dir != nil {
		l.dir.self.hold()
	}
}

func (l *link) release() {
	if l.holds--; l.holds > 0 {
		return
	}
	l.dropIfUnused()
	if l.dir != nil {
		l.dir.self.release()
	}
}

// dropIfUnused frees an inode that has no name left, once it is no longer open.
func (l *link) dropIfUnused() {
	n := l.node
	if !l.removed || l.holds > 0 || n.links > 0 || n.handles > 0 {
		return
	}
	n.notify(unix.IN_DELETE_SELF, 0, "")
	for len(n.watches) > 0 {
		n.watches[0].end()
	}
	n.disk.evict(n)
}

func (d *Disk) key(name string) string {
	if d.options.FoldsNames {
		return strings.ToLower(name)
	}
	return name
}

func (d *Disk) refuses(name string) bool {
	return d.options.RefusesColon && strings.Contains(name, ":")
}

func (n *inode) search(key string) (int, bool) {
	return slices.BinarySearchFunc(n.entries, key, func(l *link, key string) int { return strings.Compare(l.key, key) })
}

func (n *inode) lookup(name string) *link {
	if i, found := n.search(n.disk.key(name)); found {
		return n.entries[i]
	}
	return nil
}

// insert adds a link to a directory, bypassing the journal.
func (n *inode) insert(l *link, name string) {
	l.dir, l.name, l.key, l.removed = n, name, n.disk.key(name), false
	i, _ := n.search(l.key)
	n.entries = slices.Insert(n.entries, i, l)
}

// delist removes a link from its directory, bypassing the journal.
func (l *link) delist() {
	i, _ := l.dir.search(l.key)
	l.dir.entries = slices.Delete(l.dir.entries, i, i+1)
	l.removed = true
}

// attach gives a link a name in a directory.
func (n *inode) attach(l *link, name string) {
	n.modify()
	if l.node.isDir() {
		n.links++
	}
	if l.node.place == 0 {
		l.node.place = n.freePlace()
	}
	old := l.dir
	n.insert(l, strings.Clone(name))
	n.disk.log(record{kind: attached, link: l})
	if l.holds > 0 {
		n.self.hold()
		old.self.release()
	}
}

// detach removes a link's name.
func (l *link) detach() {
	l.dir.modify()
	if l.node.isDir() {
		l.dir.links--
	}
	l.node.change()
	l.dir.disk.log(record{kind: detached, link: l, node: l.dir, name: l.name})
	l.delist()
}

// isAbove reports whether n is dir or one of its ancestors.
func (n *inode) isAbove(dir *inode) bool {
	for dir != nil && dir != n {
		dir = dir.self.dir
	}
	return dir == n
}
