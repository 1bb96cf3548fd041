//go:build !386 && !arm

package fusefs

import (
	"cmp"
	"slices"
	"sort"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/fusefs/listorder"
	"resonate/pkg/fs/safefs"
)

// This file lists directories. The offset of each name is a hash of the name, so it does not move when other names come
// and go. A program that continues after an offset therefore misses nothing and gets nothing twice, and a listing needs
// no handle.

// The offsets of "." and "..".
const dotOffset, dotDotOffset = 1, 2

func offsetOf(name string) uint64 { return listorder.Rank(name)>>2 + dotDotOffset + 1 }

// modeOf maps each kind to its type bits in a listing.
var modeOf = map[safefs.Kind]uint32{safefs.File: unix.S_IFREG, safefs.Dir: unix.S_IFDIR, safefs.Symlink: unix.S_IFLNK}

// OpenDir implements fuse.RawFileSystem. ENOSYS makes the kernel open directories without a request, and cache their
// listings. That is safe only if every change raises an inotify event.
func (s *server) OpenDir(<-chan struct{}, *fuse.OpenIn, *fuse.OpenOut) fuse.Status {
	if s.invalidator.fd >= 0 && !s.o.Lazy {
		return fuse.ENOSYS
	}
	return fuse.OK
}

// ReadDir implements fuse.RawFileSystem.
func (s *server) ReadDir(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return s.readDir(in, func(e fuse.DirEntry, _ *fuse.EntryOut) (added, referred bool) { return out.AddDirEntry(e), false })
}

// ReadDirPlus implements fuse.RawFileSystem.
func (s *server) ReadDirPlus(_ <-chan struct{}, in *fuse.ReadIn, out *fuse.DirEntryList) fuse.Status {
	return s.readDir(in, func(e fuse.DirEntry, found *fuse.EntryOut) (added, referred bool) {
		entry := out.AddDirLookupEntry(e)
		if entry != nil {
			*entry = *found
		}
		return entry != nil, entry != nil
	})
}

// readDir adds names until there is no room. add reports whether the kernel gets the name, and a reference to its node.
func (s *server) readDir(in *fuse.ReadIn, add func(fuse.DirEntry, *fuse.EntryOut) (added, referred bool)) fuse.Status {
	return statusOf(s.node(in.NodeId).withDir(func(d directory) (err error) {
		rest, ok := s.listings.take(d.id, in.Offset)
		if !ok {
			if rest, err = d.list(in.Offset); err != nil {
				return err
			}
		}
		last := in.Offset
		for ; len(rest) > 0; rest = rest[1:] {
			e, found, child := rest[0], fuse.EntryOut{}, (*node)(nil)
			if e.Off > dotDotOffset {
				if child, err = d.lookup(e.Name, &found); err == unix.ENOENT {
					continue
				} else if err == nil { // the lookup fails in a directory that may be read but not searched
					e.Ino, e.Mode = child.number, child.kind
				}
			}
			added, referred := add(e, &found)
			if child != nil && !referred {
				child.forget(1)
			}
			if !added {
				break
			}
			last = e.Off
		}
		if last != in.Offset {
			s.listings.put(part{d.id, last, rest})
		}
		return nil
	}))
}

// list returns the entries whose offsets are greater than after, sorted. It includes expected and remote files.
func (d directory) list(after uint64) ([]fuse.DirEntry, error) {
	d.watch()
	absent := append(d.expectedFiles(), d.remoteNames()...) // first, or a file that arrives meanwhile is missed
	entries, err := d.ref.List()
	if err != nil {
		return nil, err
	}
	list := make([]fuse.DirEntry, 0, len(entries)+2)
	list = append(list,
		fuse.DirEntry{Name: ".", Mode: unix.S_IFDIR, Ino: d.number, Off: dotOffset},
		fuse.DirEntry{Name: "..", Mode: unix.S_IFDIR, Ino: d.numberAbove(), Off: dotDotOffset})
	for _, e := range entries {
		if !d.isRoot() || e.Name != marker {
			list = append(list, fuse.DirEntry{Name: e.Name, Mode: modeOf[e.Kind], Off: offsetOf(e.Name)})
		}
	}
	absent = append(absent, d.remoteNames()...) // again, or a file that is evicted meanwhile is missed
	for _, name := range absent {
		list = append(list, fuse.DirEntry{Name: name, Mode: unix.S_IFREG, Off: offsetOf(name)})
	}
	slices.SortFunc(list, func(a, b fuse.DirEntry) int { return cmp.Compare(a.Off, b.Off) })
	list = slices.CompactFunc(list, func(a, b fuse.DirEntry) bool { return a.Name == b.Name }) // drop names found twice
	return list[sort.Search(len(list), func(i int) bool { return list[i].Off > after }):], nil
}

// remoteNames returns the names of the files that are not downloaded.
func (d directory) remoteNames() []string {
	if !d.m.o.Lazy || isStatePath(d.at) {
		return nil
	}
	return d.m.o.Folder.RemoteIn(d.at)
}

// numberAbove returns the inode number of "..".
func (d directory) numberAbove() uint64 {
	var st unix.Statx_t
	if d.isRoot() || d.ref.StatParent(&st) != nil {
		return d.number
	}
	if above := d.m.nodes.nodeOf(identityOf(&st)); above != nil {
		return above.number
	}
	return st.Ino
}

// maxListings is how many listings are cached between the requests for their parts.
const maxListings = 32

// listings caches the unread rest of recent listings, so that a large directory is not read again for each request.
type listings struct {
	mu    sync.Mutex
	parts []part // the oldest first
}

// A part is the rest of a directory's listing after an offset.
type part struct {
	dir, after uint64
	rest       []fuse.DirEntry
}

func (l *listings) take(dir, after uint64) ([]fuse.DirEntry, bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, p := range slices.Backward(l.parts) {
		if p.dir == dir && p.after == after {
			l.parts = slices.Delete(l.parts, i, i+1)
			return p.rest, true
		}
	}
	return nil, false
}

func (l *listings) put(p part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.parts = append(l.parts, p); len(l.parts) > maxListings {
		l.parts = slices.Delete(l.parts, 0, 1)
	}
}
