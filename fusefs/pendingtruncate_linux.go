//go:build !386 && !arm

package fusefs

import (
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// A truncateFlusher is the middle layer of the server. Before it passes a request on, it carries out a pending O_TRUNC
// or finishes a rewrite, if the request depends on that (rewrite_linux.go). It also runs deferred waits
// (deferred_linux.go), and corrects the attributes of old kernel inodes (readersnapshot_linux.go).
type truncateFlusher struct{ *server }

// GetAttr implements fuse.RawFileSystem.
func (s truncateFlusher) GetAttr(cancel <-chan struct{}, in *fuse.GetAttrIn, out *fuse.AttrOut) fuse.Status {
	if err := s.deferred.await(cancel, &in.InHeader); err != nil {
		return s.answer(in.NodeId, err)
	}
	status := s.server.GetAttr(cancel, in, out)
	s.node(in.NodeId).describeEarlier(in.NodeId, out)
	return status
}

// SetAttr implements fuse.RawFileSystem.
func (s truncateFlusher) SetAttr(cancel <-chan struct{}, in *fuse.SetAttrIn, out *fuse.AttrOut) fuse.Status {
	n := s.node(in.NodeId)
	if in.Valid&(fuse.FATTR_SIZE|fuse.FATTR_MTIME) != 0 {
		if err := n.truncatePending(request(cancel, &in.InHeader), 0, false); err != nil {
			return s.answer(in.NodeId, err)
		}
	}
	status := s.server.SetAttr(cancel, in, out)
	n.describeEarlier(in.NodeId, out)
	return status
}

// Writev implements fuse.RawFileSystem.
func (s truncateFlusher) Writev(cancel <-chan struct{}, in *fuse.WriteIn, data [][]byte) (uint32, fuse.Status) {
	h := s.handles.get(in.Fh)
	if err := h.beforeChange(cancel, &in.InHeader); err != nil {
		return 0, s.answer(in.NodeId, err)
	}
	defer h.n.noteOutput(in.Size)
	return s.server.Writev(cancel, in, data)
}

// Fallocate implements fuse.RawFileSystem.
func (s truncateFlusher) Fallocate(cancel <-chan struct{}, in *fuse.FallocateIn) fuse.Status {
	if err := s.handles.get(in.Fh).beforeChange(cancel, &in.InHeader); err != nil {
		return s.answer(in.NodeId, err)
	}
	return s.server.Fallocate(cancel, in)
}

// beforeChange marks h as written, and carries out a pending truncation. It waits for the lock according to the flags
// of the open, and not the current ones, because Go sets O_NONBLOCK on each file afterwards.
func (h *handle) beforeChange(cancel <-chan struct{}, in *fuse.InHeader) error {
	h.blank.Store(false)
	h.wrote.Store(true)
	h.n.dirty.Store(true)
	h.n.endFlush()
	if h.n.rewrite.pending.Load() == nil {
		return nil
	}
	err := h.n.truncatePending(request(cancel, in), h.flags, h.rewrites.Load())
	h.failed.Store(err != nil)
	return err
}

// Rename implements fuse.RawFileSystem. A program that renames its output is done with it.
func (s truncateFlusher) Rename(cancel <-chan struct{}, in *fuse.RenameIn, name, newName string) fuse.Status {
	s.node(in.NodeId).sendOutputOf(name)
	s.node(in.Newdir).sendOutputOf(newName)
	return s.server.Rename(cancel, in, name, newName)
}

// Unlink implements fuse.RawFileSystem.
func (s truncateFlusher) Unlink(cancel <-chan struct{}, in *fuse.InHeader, name string) fuse.Status {
	s.node(in.NodeId).sendOutputOf(name)
	return s.server.Unlink(cancel, in, name)
}

// SetLk implements fuse.RawFileSystem.
func (s truncateFlusher) SetLk(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	return s.locking(cancel, in, s.server.SetLk)
}

// SetLkw implements fuse.RawFileSystem.
func (s truncateFlusher) SetLkw(cancel <-chan struct{}, in *fuse.LkIn) fuse.Status {
	return s.locking(cancel, in, s.server.SetLkw)
}

// locking runs set, which handles a lock request. Before an unlock, it lets the replica send the files that were opened
// with O_TRUNC under the lock. After a lock, it shows the newest versions to the process.
func (s truncateFlusher) locking(cancel <-chan struct{}, in *fuse.LkIn, set func(<-chan struct{}, *fuse.LkIn) fuse.Status) fuse.Status {
	h, ctx := s.handles.get(in.Fh), request(cancel, &in.InHeader)
	if h == nil {
		return set(cancel, in)
	}
	if h.unlocked.Store(false); in.Lk.Typ == unix.F_UNLCK {
		err := h.n.finishRewritesUnder(ctx)
		if status := set(cancel, in); !status.Ok() {
			return status
		}
		return s.answer(in.NodeId, err)
	}
	h.locks.Store(true)
	h.n.endFlush()
	status := set(cancel, in)
	if !status.Ok() {
		return status
	}
	if h.blank.Swap(false) { // other machines cannot open a new lock file before they have it
		h.n.publish()
	}
	h.showNewestUnderLock(ctx)
	return fuse.OK
}
