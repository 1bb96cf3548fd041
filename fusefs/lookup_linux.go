//go:build !386 && !arm

package fusefs

import (
	"path"
	"slices"
	"strings"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/kernel"
)

// This file looks names up, and creates their nodes. closetoopen_linux.go describes which version a lookup shows, and
// invalidate_linux.go when the kernel may cache the answer.

// marker is resonate's state directory. Listings omit it. Only the files in markerShows can be looked up in it,
// read-only, because commands find their folder by them.
const marker = ".resonate"

var markerShows = []string{"marker", "control"}

// isStatePath reports whether a path is resonate's own.
func isStatePath(p string) bool { return p == marker || strings.HasPrefix(p, marker+"/") }

// hidden reports whether the mount hides a path.
func hidden(p string) bool {
	rest, below := strings.CutPrefix(p, marker+"/")
	return below && !slices.Contains(markerShows, rest)
}

func (n *node) isMarker() bool {
	_, parent, name := n.lastSeen()
	return name == marker && parent != nil && parent.isRoot()
}

// A directory is a directory's node together with its descriptor and path, for the duration of one request.
type directory struct {
	*node
	ref safefs.Ref
	at  string // its path
}

// withDir calls do with the directory n. It fails with errNameless if the directory was deleted.
func (n *node) withDir(do func(d directory) error) error {
	at, err := n.path()
	if err != nil {
		return err
	}
	return n.withDirAt(at, do)
}

// withDirAt is withDir for a caller that already knows the path. Finding it again would cost as much as an open.
func (n *node) withDirAt(at string, do func(d directory) error) error {
	return n.withFile(func(ref safefs.Ref) error { return do(directory{n, ref, at}) })
}

func (d directory) pathOf(name string) string { return path.Join(d.at, name) }

// expected returns the version that is expected for a name, or nil.
func (d directory) expected(name string) *Expected {
	if !d.m.expects() {
		return nil
	}
	return d.m.o.Folder.ExpectedAt(d.pathOf(name))
}

// statName describes a name, which may be that of a file that is not downloaded, or is expected.
func (d directory) statName(name string, st *unix.Statx_t) error {
	if v := d.expected(name); v != nil && v.Kind != ExpectedOther {
		return d.statExpected(name, v, st)
	}
	err := d.ref.StatName(name, st)
	if err != unix.ENOENT || !d.m.o.Lazy {
		return err
	}
	if f := d.m.remoteAt(d.pathOf(name)); f != nil {
		is, _, _ := d.lastSeen()
		*st = describeRemote(is, name, f)
		return nil
	}
	return d.ref.StatName(name, st) // it may just have been downloaded
}

// Lookup implements fuse.RawFileSystem.
func (s *server) Lookup(cancel <-chan struct{}, in *fuse.InHeader, name string, out *fuse.EntryOut) fuse.Status {
	n := s.node(in.NodeId)
	if s.expects() {
		if err := n.awaitBriefly(request(cancel, in), name); err != nil {
			return s.answer(in.NodeId, err)
		}
	}
	err := error(unix.ENOENT)
	if !n.isKnownMissing(name) {
		err = n.withDir(func(d directory) error {
			child, err := d.lookup(name, out)
			if err == nil && s.stale.has(name) {
				s.stale.found(in.Pid, child)
			}
			return err
		})
	}
	if n.lacked.Store(err == unix.ENOENT); err == unix.ENOENT && n.absent(name) {
		out.SetEntryTimeout(cacheTime)
		return fuse.OK
	}
	return s.answer(in.NodeId, err)
}

// isKnownMissing is a fast path for the failing lookup that precedes each creation. It checks the name without finding
// the directory's path, which is slow. It is tried only if the last lookup in the directory has failed.
func (n *node) isKnownMissing(name string) bool {
	if !n.lacked.Load() || n.m.o.Lazy || n.m.expects() || !n.isWatched() {
		return false
	}
	var st unix.Statx_t
	return n.withFile(func(dir safefs.Ref) error { return dir.StatName(name, &st) }) == unix.ENOENT
}

// lookup returns the node of a name, with a reference for the kernel.
func (d directory) lookup(name string, out *fuse.EntryOut) (*node, error) {
	kept := d.watch()
	if hidden(d.pathOf(name)) {
		return nil, unix.ENOENT
	}
	if child := d.child(name); child != nil {
		child.known.Store(true)
	}
	var st unix.Statx_t
	// This lookup may belong to the kernel's only retry after an ESTALE. Keep the file open, so that it cannot be
	// replaced again before the retried request reaches it.
	if v := d.expected(name); d.m.stale.has(name) && (v == nil || v.isFile() && !v.isLarge()) {
		if ref, err := d.ref.Open(name, unix.O_PATH, 0); err == nil {
			if ref.Stat(&st) == nil && st.Mode&unix.S_IFMT != unix.S_IFDIR {
				child := d.enter(name, &st, kept, out)
				child.keepOpen(ref)
				return child, nil
			}
			ref.Close()
		}
	}
	for {
		edits := d.m.edits.Load()
		if err := d.statName(name, &st); err != nil {
			return nil, err
		}
		child := d.enter(name, &st, kept, out)
		if d.m.edits.Load() == edits || child.isRemote() || child.hasName() {
			return child, nil
		}
		child.forget(1) // a peer's edit was swapped in after the stat, so st is outdated
		*out = fuse.EntryOut{}
	}
}

// enter returns the node of a name that st describes, with a new reference, and fills out. kept says that the directory
// was watched before st was read, so that the kernel may cache the entry.
func (d directory) enter(name string, st *unix.Statx_t, kept bool, out *fuse.EntryOut) *node {
	if before := d.child(name); before != nil && (d.m.o.Lazy || before.isRemote()) {
		before.mu.Lock()
		is, _, _ := before.lastSeen()
		if f := before.file; !before.adopt(is, st) && f != nil && f.download != nil && is == identityOf(st) {
			d.m.nodes.detach(before) // its readers keep the old version, and new ones get another node
		}
		before.mu.Unlock()
	}
	child := d.m.nodes.addRef(d.m, identityOf(st), d.m.numberOf(st), d.node, name)
	if child.isDir() {
		child.pin(d.ref, name)
	}
	child.known.Store(true)
	child.describe(out, st)
	if kept {
		child.keepEntry(out, st)
	}
	d.showLockedEntry(name, child, out)
	return child
}

func (n *node) describe(out *fuse.EntryOut, st *unix.Statx_t) {
	out.NodeId, out.Generation = n.inode(), n.generation
	n.setAttr(&out.Attr, st)
}

// Readlink implements fuse.RawFileSystem.
func (s *server) Readlink(_ <-chan struct{}, in *fuse.InHeader) (target []byte, _ fuse.Status) {
	err := s.node(in.NodeId).withFile(func(ref safefs.Ref) error {
		text, err := ref.Target()
		target = []byte(text)
		return err
	})
	return target, s.answer(in.NodeId, err)
}

// StatFs implements fuse.RawFileSystem.
func (s *server) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	var st unix.Statfs_t
	err := s.node(fuse.FUSE_ROOT_ID).withFile(func(ref safefs.Ref) error { return kernel.Fstatfs(int(ref), &st) })
	*out = fuse.StatfsOut{
		Blocks: st.Blocks, Bfree: st.Bfree, Bavail: st.Bavail, Files: st.Files, Ffree: st.Ffree,
		Bsize: uint32(st.Bsize), NameLen: uint32(st.Namelen), Frsize: uint32(st.Frsize),
	}
	return statusOf(err)
}
