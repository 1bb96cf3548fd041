//go:build !386 && !arm

package fusefs

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// This file provides close-to-open consistency: a lookup or an open sees the newest version that this machine has heard
// of, even if its content is still being transferred.
//
// Only the open waits for the content. The kernel locks the directory during a lookup, so a waiting lookup would block
// other programs there. Instead, it describes the expected version: a new file as a remote file (remote_linux.go), and
// an edit as the old file's node with the new size and mtime.

// expects reports whether any peer's version may be known that is not on disk yet.
func (m *Mount) expects() bool { return !m.o.Folder.ExpectsNothing() }

// expectedAt returns the version that is expected at a path, or nil.
func (m *Mount) expectedAt(path string) *Expected {
	if !m.expects() {
		return nil
	}
	return m.o.Folder.ExpectedAt(path)
}

// expected returns the version that is expected for a name in the directory n, which may be nil.
func (n *node) expected(name string) *Expected {
	if n == nil || !n.m.expects() {
		return nil
	}
	p, err := n.below(name)
	if err != nil {
		return nil
	}
	return n.m.o.Folder.ExpectedAt(p)
}

// expectsFileIn reports whether a file is expected in a directory.
func (m *Mount) expectsFileIn(dir string) bool {
	return m.expects() && slices.Contains(slices.Collect(maps.Values(m.o.Folder.ExpectedIn(dir))), ExpectedFile)
}

// isFile reports whether v is a regular file. All predicates of Expected accept a nil receiver.
func (v *Expected) isFile() bool { return v != nil && v.Kind == ExpectedFile }

func (v *Expected) isOther() bool { return v != nil && v.Kind == ExpectedOther }

// isLarge reports whether v is a file that is too large to wait for while the kernel has its directory locked.
func (v *Expected) isLarge() bool { return v.isFile() && v.Size > largeFile }

const largeFile = 64 << 10 // bytes

// takesName reports whether v deletes or replaces the file that has the name now, rather than editing it.
func (v *Expected) takesName() bool { return v != nil && (v.Kind != ExpectedFile || v.Replaces) }

// statxExpected marks the attributes of an edit that has not arrived. The kernel must not cache them.
const statxExpected = 1 << 30

// showEdit overwrites the mode, size and mtime in st with those of the expected edit v.
func (v *Expected) showEdit(st *unix.Statx_t) {
	edited := describeRemote(identity{}, "", &v.RemoteFile)
	st.Mask |= statxExpected
	st.Mode, st.Size, st.Blocks, st.Mtime = edited.Mode, edited.Size, edited.Blocks, edited.Mtime
}

// statExpected fills st for a name as it will be when v, a peer's file or deletion, has arrived.
func (d directory) statExpected(name string, v *Expected, st *unix.Statx_t) error {
	if v.Kind == ExpectedDeletion {
		return unix.ENOENT
	}
	if v.Replaces || d.child(name).readsArriving() || d.ref.StatName(name, st) != nil || st.Mode&unix.S_IFMT != unix.S_IFREG {
		is, _, _ := d.lastSeen()
		*st = describeRemote(is, name, &v.RemoteFile)
	} else if n := d.m.nodes.nodeOf(identityOf(st)); n == nil || !n.isOpen() { // readers need the size that is on disk
		v.showEdit(st)
	}
	return nil
}

// awaitExpected returns when the version that is expected at a path is on disk, or nobody can supply it.
func (m *Mount) awaitExpected(request context.Context, path string) error {
	if m.expectedAt(path) == nil {
		return nil
	}
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
	defer cancel()
	return m.o.Folder.AwaitExpected(ctx, path)
}

// awaitBriefly makes a lookup wait for an expected directory or link. After an ESTALE it also waits for a small file,
// which lookup then keeps open, because the kernel retries a system call only once.
func (n *node) awaitBriefly(request *fuse.Context, name string) error {
	if v := n.expected(name); !v.isOther() && !(v.isFile() && !v.isLarge() && n.m.stale.has(name)) {
		return nil
	}
	p, err := n.below(name)
	if err != nil {
		return err
	}
	return n.m.awaitExpected(request, p)
}

// listWait is how long a listing waits for the directories and links that are expected in it.
const listWait = time.Second

// expectedFiles returns the names of the files that are expected in d. It first waits up to listWait for expected
// directories and links, which a listing can show only when they are on disk.
func (d directory) expectedFiles() (names []string) {
	if !d.m.expects() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), listWait)
	defer cancel()
	for name, kind := range d.m.o.Folder.ExpectedIn(d.at) {
		if kind == ExpectedOther && ctx.Err() == nil {
			// After a failure, the entry is listed only once it has arrived.
			_ = d.m.o.Folder.AwaitExpected(ctx, d.pathOf(name))
		}
	}
	for name, kind := range d.m.o.Folder.ExpectedIn(d.at) {
		if kind == ExpectedFile {
			names = append(names, name)
		}
	}
	return names
}

// awaitNewest makes an open wait for the expected version of its file. It returns a handle only if the file can be read
// while it arrives.
//
// It returns ESTALE if the kernel has used a cached name that no longer belongs to n. This happens while a request that
// waits for a lock blocks the directory's invalidations. The kernel then looks the name up and retries the open once,
// and repeated is true.
func (n *node) awaitNewest(request *fuse.Context, flags uint32, repeated bool, out *fuse.OpenOut) (h *handle, err error) {
	if !n.m.expects() && !n.isOpen() { // opening by name finds the newest file anyway
		return nil, nil
	}
	is, parent, name := n.lastSeen()
	absent, v := is.number&remoteBit != 0, parent.expected(name)
	outdated := !absent && (v.takesName() || n.isOpen() && !n.hasName())
	if outdated && !repeated {
		n.m.stale.found(request.Pid, n)
		return nil, n.m.stale.note(name)
	}
	if outdated || !n.m.expects() {
		return nil, nil
	}
	p, err := n.path()
	if err != nil {
		return nil, nil
	}
	if v != nil {
		if h, err = n.awaitArriving(request, p, v, flags, out); h != nil || err != nil {
			return h, err
		}
	}
	if flags&unix.O_ACCMODE != unix.O_WRONLY {
		n.m.o.Folder.Reads(p)
	}
	return nil, nil
}

// hasName reports whether the file is still where it was last seen.
func (n *node) hasName() bool {
	var st unix.Statx_t
	_, parent, name := n.lastSeen()
	if parent == nil || parent.withFile(func(dir safefs.Ref) error { return dir.StatName(name, &st) }) != nil {
		return false
	}
	return n.m.nodes.nodeOf(identityOf(&st)) == n
}

// isRemote reports whether n was a remote file when it was last seen. n may be nil.
func (n *node) isRemote() bool {
	if n == nil {
		return false
	}
	is, _, _ := n.lastSeen()
	return is.number&remoteBit != 0
}

// isExpected reports whether the remote file n is still being transferred. It returns false once a program has waited
// for n, because a later version may be expected by then, and the program must not wait forever.
func (n *node) isExpected(parent *node, name string) bool {
	return !n.awaited.Load() && parent.expected(name).isFile()
}

// Refresh implements View.
func (m *Mount) Refresh(paths []string) {
	m.invalidator.readNow()
	dirs := make(map[*node]bool) // whether its listing has changed
	var files []*node
	for _, p := range paths {
		dir, name := m.knownDirectory(path.Dir(p)), path.Base(p)
		if dir == nil {
			continue
		}
		child, v := dir.child(name), m.expectedAt(p)
		edited := child != nil && !child.isRemote() && v.isFile() && !v.Replaces
		if child != nil && (!edited || child.known.Load()) {
			files = append(files, child)
		}
		if child != nil && !edited {
			dir.invalidateName(name)
		}
		dirs[dir] = dirs[dir] || !edited
	}
	for dir, changed := range dirs {
		if dir.forgetAbsent(); !changed {
			delete(dirs, dir)
		}
	}
	if len(dirs)+len(files) == 0 {
		return
	}
	m.invalidator.later(func() { // these need not wait for the lock of a directory
		for _, n := range files {
			n.invalidate(false)
		}
		for dir := range dirs {
			dir.invalidate(true)
		}
	})
}

// knownDirectory returns the node that the kernel may have for a path, or nil.
func (m *Mount) knownDirectory(p string) *node {
	n := m.node(fuse.FUSE_ROOT_ID)
	for name := range strings.SplitSeq(p, "/") {
		if name != "." && n != nil {
			n = n.child(name)
		}
	}
	return n
}
