//go:build !386 && !arm

package fusefs

import (
	"context"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A file that is still arriving is treated as one that is not downloaded (remote_linux.go, partial_linux.go), also
// without Options.Lazy. For a change, a Claim with Entry makes it one. A read changes nothing in the folder.

// mayLack reports whether the folder may have files that are not downloaded.
func (m *Mount) mayLack() bool { return m.o.Lazy || m.expects() }

// IsOpen implements View. It does not call the folder.
func (m *Mount) IsOpen(path string) bool {
	ref, is, ok := m.identify(path, unix.S_IFREG)
	if !ok {
		return false
	}
	defer ref.Close()
	n := m.nodes.nodeOf(is)
	return n != nil && n.isOpen()
}

// holdEntry is hold for a change that needs no content. If the file is not downloaded, n then stands for that.
func (n *node) holdEntry(ctx context.Context, c Claim) (PathLock, string, error) {
	c.Shallow = n.isDir()
	c.Entry = n.kind == unix.S_IFREG && (n.isRemote() || !n.isOpen())
	hold, p, err := n.hold(ctx, c)
	var st unix.Statx_t
	if err != nil || !c.Entry || n.m.expectedAt(p) == nil || !n.m.statRemote(p, &st) {
		return hold, p, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.standFor(&st); err != nil {
		hold.Release()
		return nil, "", err
	}
	return hold, p, nil
}

// standFor makes n, which may be the node of an older version, that of the arriving file st. The caller holds the
// mutex.
func (n *node) standFor(st *unix.Statx_t) error {
	if n.file != nil && n.file.download == nil || !n.become(identityOf(st)) {
		_, _, name := n.lastSeen()
		return n.m.stale.note(name)
	}
	n.awaited.Store(false)
	return nil
}

// needsNoContent reports whether an open with some flags leaves the download to the first write that needs it. That of
// touch and truncate asks not to block.
func needsNoContent(flags uint32) bool {
	return flags&unix.O_TRUNC != 0 || flags&(unix.O_ACCMODE|unix.O_NONBLOCK|unix.O_APPEND) == unix.O_WRONLY|unix.O_NONBLOCK
}

// awaitArriving waits for as much of v, the expected version of n, as an open needs. It returns a handle if the file is
// read while it arrives.
func (n *node) awaitArriving(request *fuse.Context, p string, v *Expected, flags uint32, out *fuse.OpenOut) (*handle, error) {
	switch {
	case !v.isLarge(), n.isOpen() && !n.isRemote(), n.rewrite.pending.Load() != nil:
	case needsNoContent(flags):
		ctx, cancel, claim := waiting(request, n.m.o.WriteWait)
		defer cancel()
		hold, _, err := n.holdEntry(ctx, claim)
		if err == nil {
			hold.Release()
		}
		return nil, err
	case flags&unix.O_ACCMODE == unix.O_RDONLY:
		if h, err := n.openArriving(request, p, flags, out); h != nil || err != nil {
			return h, err
		}
		return nil, n.endWait()
	}
	if err := n.m.awaitExpected(request, p); err != nil {
		return nil, err
	}
	return nil, n.endWait()
}

// endWait is called when an open has waited for the expected version. Programs may still be reading one through n that
// has never arrived. The kernel then has to look the name up again.
func (n *node) endWait() error {
	if n.awaited.Store(true); !n.readsArriving() {
		return nil
	}
	_, name := n.m.nodes.detach(n)
	return n.m.stale.note(name)
}

// readsArriving reports whether programs read an arriving version through n, which may be nil.
func (n *node) readsArriving() bool {
	if n == nil {
		return false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.file != nil && n.file.download != nil && n.file.download.arrivesAt != ""
}

// openArriving opens the expected version of a file before all of it is there. It returns nil if it has waited for it.
func (n *node) openArriving(request *fuse.Context, p string, flags uint32, out *fuse.OpenOut) (*handle, error) {
	ctx, cancel := withLazyTimeout(request, openTime)
	defer cancel()
	d := &download{arrivesAt: p}
	coming, remote, err := n.m.o.Folder.ReadArriving(ctx, p, func(at string) { n.arrived(d, at) })
	if coming == nil {
		return nil, err
	}
	_, _, name := n.lastSeen()
	dir, _ := n.m.identityAbove(p)
	d.PartialFile, d.stat = coming, describeRemote(dir, name, remote)
	n.mu.Lock()
	defer n.mu.Unlock()
	if d.placed {
		d.Close()
		return nil, nil
	}
	switch err = n.standFor(&d.stat); {
	case err != nil:
		d.Close()
	case n.file != nil && !n.file.download.became(&d.stat): // its readers keep their version
		d.Close()
		n.m.nodes.detach(n)
		err = n.m.stale.note(name)
	default:
		err = n.readFrom(d)
	}
	if err != nil {
		return nil, err
	}
	return n.addHandle(request, flags, version{}, out), nil
}

// arrived switches the readers of d to the store's file at a path, which is that version or an edit of it.
func (n *node) arrived(d *download, path string) {
	ref, is, ok := n.m.identify(path, unix.S_IFREG)
	if !ok {
		return
	}
	n.mu.Lock()
	d.placed = true
	reads := n.file != nil && n.file.download == d && n.goOnWith(ref, is)
	n.mu.Unlock()
	if !reads {
		ref.Close()
		return
	}
	n.remoteEdits.Add(1)
	n.showEdit(true)
}
