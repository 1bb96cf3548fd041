package fusefs

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// marker is where resonate keeps what is its own. In the mount it holds what commands find the folder by, to be read, and is in no listing.
const marker = ".resonate"

// markerShows are the files of it that are there.
var markerShows = []string{"marker", "control"}

// A node is a file, a directory or anything else that has a name, as the kernel knows it.
type node struct {
	fs.Inode
	m *Mount

	mu     sync.Mutex
	inode  uint64  // in the store, of a file that is open
	opened int     // handles
	gone   bool    // its last name was taken away here: what is open stays as it is
	read   version // of which the kernel may have read a part; zero: that cannot be told
	writes *writing
	locks  locks
	asking turn // held by who asks for the right to change the file
	kept   kept // of a directory

	known atomic.Bool // the kernel may have its attributes; set before they are looked at
}

func newNode(m *Mount) *node { return &node{m: m, asking: make(turn, 1)} }

var (
	_ fs.NodeLookuper   = (*node)(nil)
	_ fs.NodeReaddirer  = (*node)(nil)
	_ fs.NodeReadlinker = (*node)(nil)
	_ fs.NodeCreater    = (*node)(nil)
	_ fs.NodeMkdirer    = (*node)(nil)
	_ fs.NodeMknoder    = (*node)(nil)
	_ fs.NodeSymlinker  = (*node)(nil)
	_ fs.NodeLinker     = (*node)(nil)
	_ fs.NodeUnlinker   = (*node)(nil)
	_ fs.NodeRmdirer    = (*node)(nil)
	_ fs.NodeRenamer    = (*node)(nil)
	_ fs.NodeStatfser   = (*node)(nil)
)

// path returns where the node lies in the store, "." for the folder itself. Of a node that has lost its name, nothing is there.
func (n *node) path() string {
	if n.IsRoot() {
		return "."
	}
	return n.Path(n.Root())
}

// below returns the path of a name in the directory n.
func (n *node) below(name string) string { return path.Join(n.path(), name) }

// ours tells whether a path is resonate's own.
func ours(p string) bool { return p == marker || strings.HasPrefix(p, marker+"/") }

// hidden tells whether a path is not to be seen.
func hidden(p string) bool {
	rest, below := strings.CutPrefix(p, marker+"/")
	if !below {
		return false
	}
	for _, name := range markerShows {
		if rest == name {
			return false
		}
	}
	return true
}

func (n *node) Lookup(ctx context.Context, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	p := n.below(name)
	child, errno := (*fs.Inode)(nil), syscall.ENOENT
	if !hidden(p) {
		child, errno = n.found(ctx, p, name, out)
	}
	if errno == syscall.ENOENT && !n.absent(name) {
		out.SetEntryTimeout(1) // the kernel asks again
	}
	return child, errno
}

// found returns the node of what stands at p, which is n's name.
func (n *node) found(ctx context.Context, p, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.foundBy(ctx, name, out, func(st *unix.Stat_t) error { return n.m.store.Stat(p, st) })
}

// foundBy is found where the caller has a way of his own to look.
func (n *node) foundBy(ctx context.Context, name string, out *fuse.EntryOut, stat func(*unix.Stat_t) error) (*fs.Inode, syscall.Errno) {
	kept := n.watch()
	if child := n.GetChild(name); child != nil {
		child.Operations().(*node).known.Store(true)
	}
	var st unix.Stat_t
	if err := stat(&st); err != nil {
		return nil, errnoOf(err)
	}
	if child := n.GetChild(name); child != nil {
		child.Operations().(*node).goesOn(&st)
	}
	setAttr(&out.Attr, &st)
	child := n.NewInode(ctx, newNode(n.m), fs.StableAttr{Mode: st.Mode & unix.S_IFMT, Ino: n.m.idOf(st.Ino)})
	child.Operations().(*node).known.Store(true)
	if kept {
		n.keepEntry(out, child.Operations().(*node), &st)
	}
	return child, 0
}

// goesOn has an open file go on with what a peer's version, or a program in the plain folder, has put at its path: it keeps its number.
func (n *node) goesOn(st *unix.Stat_t) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.opened == 0 || n.gone || n.inode == st.Ino || st.Mode&unix.S_IFMT != unix.S_IFREG || n.Mode() != unix.S_IFREG || n.m.isOpen(st.Ino) {
		return
	}
	n.m.follow(n, st.Ino)
}

func (n *node) Readdir(context.Context) (fs.DirStream, syscall.Errno) {
	n.watch()
	dir := n.path()
	entries, err := n.m.store.ReadDir(dir)
	if err != nil {
		return nil, errnoOf(err)
	}
	list := make(listing, 0, len(entries))
	for _, e := range entries {
		if p := path.Join(dir, e.Name); p != marker && !hidden(p) {
			list = append(list, fuse.DirEntry{Name: e.Name, Mode: modeOf[e.Kind], Off: placeOf(e.Name)})
		}
	}
	slices.SortFunc(list, func(a, b fuse.DirEntry) int { return cmp.Compare(a.Off, b.Off) })
	return &list, 0
}

func (n *node) Readlink(context.Context) ([]byte, syscall.Errno) {
	target, err := n.m.root.Readlink(n.path())
	return []byte(target), errnoOf(err)
}

// change does f, which changes names, under the lock of them.
func (n *node) change(ctx context.Context, c Claim, f func() error) syscall.Errno {
	return n.changeUnder(ctx, c, func(hold Hold) error {
		defer hold.Release()
		return f()
	})
}

// changeUnder is change, where f has to release the hold.
func (n *node) changeUnder(ctx context.Context, c Claim, f func(Hold) error) syscall.Errno {
	for _, p := range c.Paths {
		if ours(p) {
			return syscall.EPERM
		}
	}
	ctx, cancel := patient(ctx, n.m.o.NameWait)
	defer cancel()
	if c.Paths[0] == "." { // the folder itself is nobody's but this machine's
		return errnoOf(f(unshared{}))
	}
	hold, errno := n.m.hold(ctx, c)
	if errno != 0 {
		return errno
	}
	return errnoOf(f(hold))
}

// make is change for a new name, and returns the node of it.
func (n *node) make(ctx context.Context, name string, out *fuse.EntryOut, f func(p string) error) (child *fs.Inode, errno syscall.Errno) {
	p := n.below(name)
	errno = n.change(ctx, Claim{Paths: []string{p}}, func() error {
		n.makes(name)
		if err := f(p); err != nil {
			return err
		}
		if err := n.give(ctx, p); err != nil {
			return err
		}
		var found syscall.Errno
		if child, found = n.found(ctx, p, name, out); found != 0 {
			return found
		}
		return nil
	})
	return child, errno
}

// give has a new name belong to who made it, where that is another than this process may make them for.
func (n *node) give(ctx context.Context, p string) error {
	caller, ok := fuse.FromContext(ctx)
	if !ok || int(caller.Uid) == syscall.Geteuid() || syscall.Geteuid() != 0 {
		return nil
	}
	return n.m.store.Chown(p, int(caller.Uid), -1)
}

func (n *node) Mkdir(ctx context.Context, name string, mode uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.make(ctx, name, out, func(p string) error { return n.m.store.Mkdir(p, mode&0o7777) })
}

func (n *node) Mknod(ctx context.Context, name string, mode, dev uint32, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.make(ctx, name, out, func(p string) error {
		switch mode & unix.S_IFMT {
		case unix.S_IFIFO, unix.S_IFSOCK, unix.S_IFREG:
			return n.m.store.Mknod(p, mode)
		}
		return syscall.EPERM // devices are not synced, and the mount has none
	})
}

func (n *node) Symlink(ctx context.Context, target, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	return n.make(ctx, name, out, func(p string) error { return n.m.store.Symlink(target, p) })
}

func (n *node) Link(ctx context.Context, target fs.InodeEmbedder, name string, out *fuse.EntryOut) (*fs.Inode, syscall.Errno) {
	from := target.(*node).path()
	if ours(from) {
		return nil, syscall.EPERM
	}
	p := n.below(name)
	var child *fs.Inode
	errno := n.change(ctx, Claim{Paths: []string{p}}, func() error {
		n.makes(name)
		if err := n.m.store.Link(from, p); err != nil {
			return err
		}
		var found syscall.Errno
		if child, found = n.found(ctx, p, name, out); found != 0 {
			return found
		}
		return nil
	})
	return child, errno
}

func (n *node) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (
	child *fs.Inode, h fs.FileHandle, fuseFlags uint32, errno syscall.Errno) {
	p := n.below(name)
	errno = n.changeUnder(ctx, Claim{Paths: []string{p}}, func(hold Hold) (err error) {
		n.makesFile(name)
		defer func() { n.madeFile(name, err == nil) }()
		fd, err := n.m.store.Open(p, unix.O_CREAT|unix.O_EXCL|unix.O_RDWR, mode&0o7777)
		if err == syscall.EEXIST && flags&unix.O_EXCL == 0 { // it came while the lock was waited for
			fd, err = n.m.store.Open(p, unix.O_RDWR|int(flags)&unix.O_TRUNC, 0)
			if err == nil {
				n.m.o.Folder.Written(fd, 0, toEnd)
			}
		}
		if err != nil {
			hold.Release()
			return err
		}
		if err = n.give(ctx, p); err == nil {
			if child, errno = n.foundBy(ctx, name, out, func(st *unix.Stat_t) error { return unix.Fstat(fd, st) }); errno == 0 {
				h, fuseFlags, errno = child.Operations().(*node).open(p, flags&^(unix.O_EXCL|unix.O_CREAT|unix.O_TRUNC))
			}
		}
		if err != nil || errno != 0 || flags&unix.O_ACCMODE == unix.O_RDONLY {
			unix.Close(fd)
			hold.Release()
			return errors.Join(err, errnoError(errno))
		}
		child.Operations().(*node).writeNew(hold, fd)
		return nil
	})
	if errno != 0 {
		return nil, nil, 0, errno
	}
	return child, h, fuseFlags, 0
}

// errnoError returns nil for 0.
func errnoError(errno syscall.Errno) error {
	if errno == 0 {
		return nil
	}
	return errno
}

func (n *node) Unlink(ctx context.Context, name string) syscall.Errno {
	p := n.below(name)
	return n.change(ctx, Claim{Paths: []string{p}}, func() error {
		return n.losing(name, p, func() error { return n.m.store.Unlink(p) })
	})
}

// losing does f, by which what is named so in n loses that name. If it was the last, what is open of it goes on without one.
func (n *node) losing(name, p string, f func() error) error {
	child := n.GetChild(name)
	if child == nil {
		return f()
	}
	c := child.Operations().(*node)
	var st unix.Stat_t
	last := n.m.store.Stat(p, &st) == nil && st.Nlink < 2 && st.Mode&unix.S_IFMT == unix.S_IFREG
	if last {
		c.setGone(true)
	}
	err := f()
	if err != nil && last {
		c.setGone(false)
	} else if last {
		c.endRest()
	}
	return err
}

func (n *node) setGone(gone bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.gone = gone
}

func (n *node) Rmdir(ctx context.Context, name string) syscall.Errno {
	p := n.below(name)
	return n.change(ctx, Claim{Paths: []string{p}}, func() error { return n.m.store.Rmdir(p) })
}

func (n *node) Rename(ctx context.Context, name string, newParent fs.InodeEmbedder, newName string, flags uint32) syscall.Errno {
	from, to := n.below(name), newParent.(*node).below(newName)
	var st unix.Stat_t
	if err := n.m.store.Stat(from, &st); err != nil {
		return errnoOf(err)
	}
	below := st.Mode&unix.S_IFMT == unix.S_IFDIR || flags&unix.RENAME_EXCHANGE != 0
	return n.change(ctx, Claim{Paths: []string{from, to}, Below: below}, func() error {
		rename := func() error { return n.m.store.Rename(from, to, uint(flags)) }
		if flags&unix.RENAME_EXCHANGE != 0 {
			return rename()
		}
		return newParent.(*node).losing(newName, to, rename)
	})
}

func (n *node) Statfs(_ context.Context, out *fuse.StatfsOut) syscall.Errno {
	var st unix.Statfs_t
	if err := n.m.store.StatFS(&st); err != nil {
		return errnoOf(err)
	}
	s := syscall.Statfs_t{Blocks: st.Blocks, Bfree: st.Bfree, Bavail: st.Bavail, Files: st.Files, Ffree: st.Ffree, Bsize: st.Bsize, Namelen: st.Namelen, Frsize: st.Frsize}
	out.FromStatfsT(&s)
	return 0
}
