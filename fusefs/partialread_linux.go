//go:build !386 && !arm

package fusefs

import (
	"context"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file lets programs work on a large file that is still being transferred, even without Options.Lazy. A reader
// opens the transfer like a download (partial_linux.go), which changes nothing in the folder. A change that needs no
// content, such as a rename, claims the path with Claim.Entry, and the replica turns the file into a remote file
// (remote_linux.go).

// mayHaveRemote reports whether the folder may have files that are not downloaded.
func (m *Mount) mayHaveRemote() bool { return m.o.Lazy || m.expects() }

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

// holdEntry takes the cluster's lock of n for a change that needs no content, and returns its path. If the newest
// version is still being transferred, n then stands for that version, as a file that is not downloaded.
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
	if err := n.becomeRemote(&st); err != nil {
		hold.Release()
		return nil, "", err
	}
	return hold, p, nil
}

// becomeRemote makes n, which may be the node of an older version, the node of the remote file st. It returns ESTALE if
// the older version is open, or st has another node. The caller holds n.mu.
func (n *node) becomeRemote(st *unix.Statx_t) error {
	if n.file != nil && n.file.download == nil || !n.become(identityOf(st)) {
		_, _, name := n.lastSeen()
		return n.m.stale.note(name)
	}
	n.awaited.Store(false)
	return nil
}

// needsNoContent reports whether an open with these flags can leave the download to the first write. That is so for
// O_TRUNC, and for the non-blocking write-only open of touch and truncate.
func needsNoContent(flags uint32) bool {
	return flags&unix.O_TRUNC != 0 || flags&(unix.O_ACCMODE|unix.O_NONBLOCK|unix.O_APPEND) == unix.O_WRONLY|unix.O_NONBLOCK
}

// awaitArriving waits for as much of the expected version v as an open needs: nothing but the entry for a truncation,
// the start of the transfer for a reader of a large file, and otherwise all of it. It returns a handle only in the
// second case.
func (n *node) awaitArriving(request *fuse.Context, p string, v *Expected, flags uint32, out *fuse.OpenOut) (*handle, error) {
	switch {
	case !v.isLarge(), n.isOpen() && !n.isRemote(), n.rewrite.pending.Load() != nil:
	case needsNoContent(flags):
		ctx, cancel, claim := lockWaitContext(request, n.m.o.WriteWait)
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

// endWait is called after an open has waited for the expected version. If other programs still read an unfinished
// transfer through n, it detaches n and returns ESTALE, so that the kernel's retry gets a new node.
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

// openArriving opens a peer's version of a file while it is still being transferred. It returns a nil handle and no
// error if it has waited for the whole transfer instead.
func (n *node) openArriving(request *fuse.Context, p string, flags uint32, out *fuse.OpenOut) (*handle, error) {
	ctx, cancel := withLazyTimeout(request, downloadTimeout)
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
	switch err = n.becomeRemote(&d.stat); {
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

// arrived switches the readers of the transfer d to the finished file at path, which is that version or an edit of it.
func (n *node) arrived(d *download, path string) {
	ref, is, ok := n.m.identify(path, unix.S_IFREG)
	if !ok {
		return
	}
	n.mu.Lock()
	d.placed = true
	reads := n.file != nil && n.file.download == d && n.switchTo(ref, is)
	n.mu.Unlock()
	if !reads {
		ref.Close()
		return
	}
	n.remoteEdits.Add(1)
	n.showEdit(true)
}
