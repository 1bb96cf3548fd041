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

// marker is the directory of resonate's own files. It is in no listing. The mount shows those files in it by which
// commands find the folder, for reading.
const marker = ".resonate"

var markerShows = []string{"marker", "control"}

// ours reports whether a path is resonate's own.
func ours(p string) bool { return p == marker || strings.HasPrefix(p, marker+"/") }

// hidden reports whether the mount hides a path.
func hidden(p string) bool {
	rest, below := strings.CutPrefix(p, marker+"/")
	return below && !slices.Contains(markerShows, rest)
}

func (n *node) isMarker() bool {
	_, parent, name := n.lastSeen()
	return name == marker && parent != nil && parent.isRoot()
}

// A directory is a node that is reached for one request.
type directory struct {
	*node
	ref safefs.Ref
	at  string // its path
}

// in calls do with the directory n. A deleted directory has no names.
func (n *node) in(do func(d directory) error) error {
	at, err := n.path()
	if err != nil {
		return err
	}
	return n.inAt(at, do)
}

// inAt is in for a caller that has just found the directory's path. Asking the kernel again costs as much as an open.
func (n *node) inAt(at string, do func(d directory) error) error {
	return n.on(func(ref safefs.Ref) error { return do(directory{n, ref, at}) })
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
		err = n.in(func(d directory) error {
			child, err := d.lookup(name, out)
			if err == nil && s.stale.has(name) {
				s.stale.found(in.Pid, child)
			}
			return err
		})
	}
	if n.lacked.Store(err == unix.ENOENT); err == unix.ENOENT && n.absent(name) {
		out.SetEntryTimeout(keepTime)
		return fuse.OK
	}
	return s.answer(in.NodeId, err)
}

// isKnownMissing reports whether a name is missing, if that is known without the directory's path, which is slow to
// find. The kernel asks so before each creation. Only a directory in which the last lookup has failed is tried.
func (n *node) isKnownMissing(name string) bool {
	if !n.lacked.Load() || n.m.o.Lazy || n.m.expects() || !n.isWatched() {
		return false
	}
	var st unix.Statx_t
	return n.on(func(dir safefs.Ref) error { return dir.StatName(name, &st) }) == unix.ENOENT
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
		child.forget(1) // the file's node has gone on with a peer's edit meanwhile
		*out = fuse.EntryOut{}
	}
}

// enter is lookup for a name that st describes. kept says that the directory was watched before.
func (d directory) enter(name string, st *unix.Statx_t, kept bool, out *fuse.EntryOut) *node {
	if before := d.child(name); before != nil && (d.m.o.Lazy || before.isRemote()) {
		before.mu.Lock()
		is, _, _ := before.lastSeen()
		if f := before.file; !before.adopt(is, st) && f != nil && f.download != nil && is == identityOf(st) {
			d.m.nodes.detach(before) // its readers keep the old version, and new ones get another node
		}
		before.mu.Unlock()
	}
	child := d.m.nodes.refer(d.m, identityOf(st), d.m.numberOf(st), d.node, name)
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
	err := s.node(in.NodeId).on(func(ref safefs.Ref) error {
		text, err := ref.Target()
		target = []byte(text)
		return err
	})
	return target, s.answer(in.NodeId, err)
}

// StatFs implements fuse.RawFileSystem.
func (s *server) StatFs(_ <-chan struct{}, _ *fuse.InHeader, out *fuse.StatfsOut) fuse.Status {
	var st unix.Statfs_t
	err := s.node(fuse.FUSE_ROOT_ID).on(func(ref safefs.Ref) error { return kernel.Fstatfs(int(ref), &st) })
	*out = fuse.StatfsOut{
		Blocks: st.Blocks, Bfree: st.Bfree, Bavail: st.Bavail, Files: st.Files, Ffree: st.Ffree,
		Bsize: uint32(st.Bsize), NameLen: uint32(st.Namelen), Frsize: uint32(st.Frsize),
	}
	return statusOf(err)
}
