//go:build !386 && !arm

package fusefs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/timers"
)

// This file implements the fsync of a directory, by which programs make a creation, rename or removal durable. In the
// mount, that includes waiting for the peers. The mount records the changed names of each directory, so that the fsync
// waits only for those. If the record overflows, it waits for all names in the directory.

// maxUnsynced is how many changed names, and how many of their directories, the mount remembers.
const maxUnsynced = 8192

// unsynced are the names that were created, renamed or removed in the mount, and that no fsync has waited for.
type unsynced struct {
	mu    sync.Mutex
	last  uint64
	count int
	dirs  map[inode]map[string]uint64 // the number of each name's last change; "": some names were forgotten
	lost  bool                        // some directories were forgotten
}

// noteUnsynced records a name that is created, renamed or removed in the directory n, so that the directory's next
// fsync waits for it.
func (n *node) noteUnsynced(name string) {
	is, _, _ := n.lastSeen()
	u := &n.m.unsynced
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.last++; u.count >= maxUnsynced {
		u.forget()
	}
	if u.dirs == nil {
		u.dirs = make(map[inode]map[string]uint64)
	}
	names := u.dirs[is.inode]
	if names == nil {
		names = make(map[string]uint64)
		u.dirs[is.inode] = names
	}
	if names[name] == 0 {
		u.count++
	}
	names[name] = u.last
}

// forget drops all recorded names when there are too many. The next fsync of their directories then waits for every
// name in the listing. Removed names may be left out, because a removal needs no content, and is announced before later
// changes.
func (u *unsynced) forget() {
	if u.count = 0; len(u.dirs) >= maxUnsynced {
		u.dirs, u.lost = nil, true
	}
	for dir := range u.dirs {
		u.dirs[dir] = map[string]uint64{"": u.last}
	}
}

// in returns the changed names of a directory, the last change first, and whether there may be others. done forgets
// them, unless they have changed again.
func (u *unsynced) in(dir inode) (names []string, more bool, done func()) {
	u.mu.Lock()
	defer u.mu.Unlock()
	changes, upTo := u.dirs[dir], u.last
	names = slices.SortedFunc(maps.Keys(changes), func(a, b string) int { return cmp.Compare(changes[b], changes[a]) })
	all := slices.Clone(names)
	names = slices.DeleteFunc(names, func(name string) bool { return name == "" })
	return names, u.lost || len(names) < len(all), func() { u.synced(dir, upTo, all...) }
}

// now returns the number of the last change.
func (u *unsynced) now() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.last
}

// synced forgets names whose last change has at most the number upTo.
func (u *unsynced) synced(dir inode, upTo uint64, names ...string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	changes := u.dirs[dir]
	for _, name := range names {
		if at := changes[name]; at != 0 && at <= upTo {
			if delete(changes, name); name != "" {
				u.count--
			}
		}
	}
	if len(changes) == 0 {
		delete(u.dirs, dir)
	}
}

// syncsName is called before the fsync of the file n waits for the peers. The caller calls done if the wait succeeds.
// The peers then have the file's name too, so the fsync of its directory can skip it.
func (n *node) syncsName() (done func()) {
	_, parent, name := n.lastSeen()
	if parent == nil {
		return func() {}
	}
	dir, _, _ := parent.lastSeen()
	upTo := n.m.unsynced.now()
	return func() {
		if parent.child(name) == n {
			n.m.unsynced.synced(dir.inode, upTo, name)
		}
	}
}

// FsyncDir implements fuse.RawFileSystem. It returns when the names are safe on this disk, and Folder.Sync has returned
// for those that were changed.
func (s *server) FsyncDir(cancel <-chan struct{}, in *fuse.FsyncIn) fuse.Status {
	n := s.node(in.NodeId)
	f, err := n.acquireFile()
	if err != nil {
		return s.answer(in.NodeId, err)
	}
	defer f.release()
	dir, err := f.ref.Reopen(unix.O_RDONLY | unix.O_DIRECTORY)
	if err != nil {
		return s.answer(in.NodeId, err)
	}
	defer dir.Close()
	if err := unix.Fsync(int(dir)); err != nil {
		return s.answer(in.NodeId, err)
	}
	if err := n.withDir(func(d directory) error { return d.sendChangedNames(request(cancel, &in.InHeader)) }); err != errNameless {
		return s.answer(in.NodeId, err)
	}
	return fuse.OK
}

// sendChangedNames waits until the peers have the changed names. The new name of a rename comes first, so that the
// replica does not take the old one for a deletion.
func (d directory) sendChangedNames(request *fuse.Context) error {
	is, _, _ := d.lastSeen()
	names, more, done := d.m.unsynced.in(is.inode)
	if more {
		list, err := d.list(dotDotOffset)
		if err != nil {
			return err
		}
		for _, e := range list {
			names = append(names, e.Name)
		}
	}
	sections, err := d.m.sections(request.Pid, nil)
	if err != nil {
		return err
	}
	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = d.pathOf(name)
	}
	if err := d.sendWithoutContents(request, sections, paths); err != nil {
		return err
	}
	done()
	return nil
}

// sendWithoutContents waits for the peers to store names in d, but not for long transfers: a peer stores a name only
// together with its content, and the kernel has the directory locked. It skips large files that were written and not
// synced. After lockedWait it also skips paths that are in transfer, and unsynced small files if there are many names.
func (d directory) sendWithoutContents(request *fuse.Context, sections []*writeState, paths []string) error {
	ctx, cancel := withLazyTimeout(request, max(d.m.o.WriteWait, absentWait))
	defer cancel()
	left := slices.DeleteFunc(slices.Clone(paths), func(p string) bool { return d.dirtySize(path.Base(p)) > largeFile })
	for _, p := range left {
		d.sendOutputOf(path.Base(p))
	}
	for len(left) > 0 {
		round, end := context.WithCancel(ctx)
		shorter := make(chan []string, 1)
		go func() {
			defer end()
			shorter <- d.awaitTransfer(round, paths, left)
		}()
		err := d.m.send(round, sections, left...)
		end()
		rest := <-shorter
		if !errors.Is(err, context.Canceled) || len(rest) == len(left) {
			return err
		}
		left = rest
	}
	return nil
}

// awaitTransfer watches the paths in left, for which the fsync of a directory still waits. The kernel has the directory
// locked meanwhile, so the fsync gives up waiting for a path whose content needs a transfer, and, if there are many
// paths, for a file with unsynced writes. awaitTransfer polls until it finds such a path, or ctx ends, and returns the
// other paths. all is the complete list of the fsync.
func (d directory) awaitTransfer(ctx context.Context, all, left []string) []string {
	rest, bulk := slices.Clone(left), len(left) > fewNames
	for len(rest) == len(left) && timers.Sleep(ctx, lockedWait) == nil {
		slow, _ := d.m.o.Folder.InTransfer(ctx, all) // Mount.send reports it if the replica has stopped
		rest = slices.DeleteFunc(rest, func(p string) bool { return slices.Contains(slow, p) || bulk && d.dirtySize(path.Base(p)) > 0 })
	}
	return rest
}

// fewNames is the number of names up to which the fsync of a directory waits for the contents of small files.
const fewNames = 16

// dirtySize returns the size of a file in d that was written to since its last fsync, and 0 for any other name.
func (d directory) dirtySize(name string) uint64 {
	var st unix.Statx_t
	if n := d.child(name); n == nil || !n.dirty.Load() || d.ref.StatName(name, &st) != nil {
		return 0
	}
	return st.Size
}
