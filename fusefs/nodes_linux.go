//go:build !386 && !arm

package fusefs

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file has the table of the nodes that the kernel knows. A node is identified by its inode and birth time on disk,
// and not by its path, because peers and programs in the plain folder rename files at any time. It remembers the
// directory and name under which it was last seen, which resolve_linux.go uses and verifies. A node lives until the
// kernel and the mount have dropped all references to it.

// An inode is a device and an inode number. A file system may reuse the number for another file.
type inode struct{ device, number uint64 }

// An identity distinguishes a file on disk from later files that reuse its inode number.
type identity struct {
	inode
	born int64  // nanoseconds since 1970; 0: the file system does not tell
	kind uint32 // the S_IFMT bits
}

func identityOf(st *unix.Statx_t) identity {
	id := identity{inode: inode{unix.Mkdev(st.Dev_major, st.Dev_minor), st.Ino}, kind: uint32(st.Mode) & unix.S_IFMT}
	if st.Mask&unix.STATX_BTIME != 0 {
		id.born = st.Btime.Sec*1e9 + int64(st.Btime.Nsec)
	}
	return id
}

// A node is a file, a directory or a link as programs know it. It stays the same when it is renamed. Its identity on
// disk changes only when a peer edits the file in place, when the file is downloaded, and when it is evicted.
type node struct {
	m          *Mount
	id         uint64 // never reused; the ID that the kernel gets is inode()
	number     uint64 // st_ino
	generation uint64
	kind       uint32

	// Guarded by the mutex of the table.
	is       identity
	lookups  uint64 // the kernel's references, and the mount's own
	parent   *node  // where it was last seen; nil: nowhere
	name     string
	children map[string]*node // the nodes that the kernel may know by these names

	mu      sync.Mutex
	file    *file   // of a directory, and of a file while it is open; else nil
	opened  int     // handles of a file
	writers int     // those of them that may write
	read    version // the version whose pages the kernel may have cached; zero: unknown
	writes  *writeState
	handles []*handle

	locks     locks
	acquiring cancellableMutex // held while the cluster's lock of the file is being acquired
	cache     kernelDirCache   // of a directory

	inodes      inodes
	rewrite     rewrite
	created     atomic.Pointer[time.Time] // when a program created it with O_EXCL; nil: none has
	remoteEdits atomic.Uint32             // how often a peer has changed it while it was not downloaded

	known   atomic.Bool // the kernel may have its attributes; set before they are read
	paged   atomic.Bool // it is open, and the kernel may have pages of it
	lost    atomic.Bool // it was used under a lock that was lost: see fence_linux.go
	removed atomic.Bool // a program has removed its name in this mount, or created it without one
	awaited atomic.Bool // a program has waited for its expected version
	dirty   atomic.Bool // it was written to since its last fsync
	ranged  atomic.Bool // a process has locked it by fcntl
	lacked  atomic.Bool // the last lookup in this directory has found nothing
}

func (n *node) isDir() bool  { return n.kind == unix.S_IFDIR }
func (n *node) isRoot() bool { return n.id == fuse.FUSE_ROOT_ID }

// A table has the nodes that the kernel knows.
type table struct {
	mu       sync.RWMutex
	last     uint64
	byID     map[uint64]*node
	byInode  map[inode]*node
	byNumber map[uint64]*node
}

// begin creates the root.
func (t *table) begin(m *Mount, is identity) *node {
	t.byID, t.byInode, t.byNumber = make(map[uint64]*node), make(map[inode]*node), make(map[uint64]*node)
	root := t.add(m, is, fuse.FUSE_ROOT_ID)
	root.lookups = 1
	return root
}

// node returns the node of a request. The kernel names only nodes that it holds references to.
func (m *Mount) node(id uint64) *node {
	m.nodes.mu.RLock()
	defer m.nodes.mu.RUnlock()
	return m.nodes.byID[id&nodeMask]
}

// addRef returns the node of an identity, which it creates if needed, and adds a reference. number is the st_ino for a
// new node. If parent is not nil, it records that the node was seen there under name.
func (t *table) addRef(m *Mount, is identity, number uint64, parent *node, name string) *node {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := t.find(is)
	if n == nil {
		t.vacate(is, nil)
		n = t.add(m, is, number)
	}
	n.lookups++
	if parent != nil {
		t.link(n, parent, name)
	}
	return n
}

// find returns the node of an identity, or nil. While a file is being swapped, its node is listed under both inodes.
func (t *table) find(is identity) *node {
	if n := t.byInode[is.inode]; n != nil && (n.is == is || n.is.inode != is.inode) {
		return n
	}
	return nil
}

// nodeOf returns the node of an identity, or nil. It takes the table's mutex.
func (t *table) nodeOf(is identity) *node {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.find(is)
}

// add creates a node. It shows the wanted inode number, unless another node does.
func (t *table) add(m *Mount, is identity, wanted uint64) *node {
	t.last++
	n := &node{m: m, id: t.last, number: wanted, generation: uint64(is.born), kind: is.kind, is: is, acquiring: make(cancellableMutex, 1)}
	for try := uint64(1); t.byNumber[n.number] != nil; try++ {
		n.number = wanted ^ try<<48
	}
	t.byID[n.id], t.byInode[is.inode], t.byNumber[n.number] = n, n, n
	return n
}

// unlist makes later lookups find another node than n.
func (t *table) unlist(n *node) {
	if t.byInode[n.is.inode] == n {
		delete(t.byInode, n.is.inode)
	}
	if t.byNumber[n.number] == n {
		delete(t.byNumber, n.number)
	}
}

// vacate handles the reuse of an inode number: it unlists the node of the deleted file that had it, unless that is n.
func (t *table) vacate(is identity, n *node) {
	if deleted := t.byInode[is.inode]; deleted != nil && deleted != n {
		t.unlist(deleted)
	}
}

// detach makes later lookups find another node than n, and returns where n was last seen. It takes the table's mutex.
func (t *table) detach(n *node) (parent *node, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unlist(n)
	return n.parent, n.name
}

// link records that n was seen under a name.
func (t *table) link(n, parent *node, name string) {
	if n.parent != parent || n.name != name {
		for above := parent; n.isDir() && above != nil; above = above.parent {
			if above.parent == n { // a rename outside the mount has moved it out of n; avoid a cycle
				t.unlink(above)
			}
		}
		t.unlink(n)
	}
	if parent.children == nil {
		parent.children = make(map[string]*node)
	}
	n.parent, n.name, parent.children[name] = parent, name, n
	n.removed.Store(false)
}

// unlink forgets where n was seen.
func (t *table) unlink(n *node) {
	if n.isLinked() {
		delete(n.parent.children, n.name)
	}
	n.parent = nil
}

func (n *node) isLinked() bool { return n.parent != nil && n.parent.children[n.name] == n }

// child returns the node that the kernel may know by a name in the directory n, or nil.
func (n *node) child(name string) *node {
	n.m.nodes.mu.RLock()
	defer n.m.nodes.mu.RUnlock()
	return n.children[name]
}

// dropChild records that child has lost a name in the directory n.
func (n *node) dropChild(name string, child *node) {
	n.m.nodes.mu.Lock()
	defer n.m.nodes.mu.Unlock()
	if child != nil && n.children[name] == child {
		n.m.nodes.unlink(child)
	}
}

// renamed records that moved, which had name in the directory n, now has newName in the directory to. other is the node
// that had the new name. With exchange, it gets the old name. moved and other may be nil.
func (n *node) renamed(moved *node, name string, to, other *node, newName string, exchange bool) {
	t := &n.m.nodes
	t.mu.Lock()
	defer t.mu.Unlock()
	if other != nil {
		t.unlink(other)
		other.removed.Store(true)
	}
	if moved != nil {
		t.link(moved, to, newName)
	}
	if other != nil && exchange {
		t.link(other, n, name)
	}
}

// lastSeen returns the identity of n, and where it was last seen.
func (n *node) lastSeen() (is identity, parent *node, name string) {
	n.m.nodes.mu.RLock()
	defer n.m.nodes.mu.RUnlock()
	return n.is, n.parent, n.name
}

// become changes the identity of n, and reports whether it could. It fails if another node has the identity, or if the
// kernel has forgotten n meanwhile, because a lookup must not find a dead node. The caller holds n.mu.
func (n *node) become(is identity) bool {
	t := &n.m.nodes
	t.mu.Lock()
	defer t.mu.Unlock()
	if other := t.find(is); other != nil && other != n || n.lookups == 0 {
		return false
	}
	t.vacate(is, n)
	if t.byInode[n.is.inode] == n {
		delete(t.byInode, n.is.inode)
	}
	n.is, t.byInode[is.inode] = is, n
	return true
}

// Forget implements fuse.RawFileSystem.
func (s *server) Forget(id, lookups uint64) { s.node(id).forget(lookups) }

// forget gives up references. With the last one the node ends.
func (n *node) forget(lookups uint64) {
	t := &n.m.nodes
	t.mu.Lock()
	n.lookups -= lookups
	ends := n.lookups == 0 && !n.isRoot()
	if ends {
		delete(t.byID, n.id)
		t.unlist(n)
		if n.isLinked() { // it keeps its parent: a file in it may be known by another hard link
			delete(n.parent.children, n.name)
		}
	}
	t.mu.Unlock()
	if ends && n.isDir() {
		n.unwatch()
		n.unpin()
	}
}
