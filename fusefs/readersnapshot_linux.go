//go:build !386 && !arm

package fusefs

import (
	"bytes"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file keeps a reader from getting parts of two versions. A peer's edit in place arrives some time after the
// writer has closed the file. A program that opens the file in between would, on a shared disk, have seen only the new
// content. So it keeps the old version to the end. A program that had the file open before the edit sees the edit, as
// on a disk.
//
// The kernel has one size and one page cache for each inode. So the node gets a new ID in the kernel, with the same
// st_ino, and the earlier kernel inode keeps showing the old version. That ends when its readers close the file, stay
// idle, lock it, or meet an edit that was made after their open. Both inodes then show the current file.
//
// A file that is open for writing is never split between kernel inodes, because memory maps have to share their pages.

const (
	// nodeBits is how many low bits of an inode's ID in the kernel name the node. The others count its inodes.
	nodeBits = 44
	nodeMask = 1<<nodeBits - 1

	// keepIdle is how long a reader keeps the version before a peer's edit without reading from disk.
	keepIdle = time.Minute
	// keepBriefly is how long a reader keeps that version if it may have opened the file before the edit.
	keepBriefly = time.Second
	// minKeepTime is how long a reader keeps the version before an edit at least, before Settle shows it the edit.
	minKeepTime = 20 * time.Millisecond
	// clockError is the most by which the clocks of two machines are expected to differ.
	clockError = 100 * time.Millisecond
	readAhead  = 128 << 10 // bytes that the kernel may read before a program does

	// The first open within recentEdit of an edit waits until its invalidations are sent, for at most maxSettleTime.
	recentEdit    = time.Second
	maxSettleTime = 250 * time.Millisecond
)

// A period bounds the time at which a peer finished an edit. It is zero if the content has not changed.
type period struct{ from, until time.Time }

// inodes tracks the kernel's inodes of a node. A node gets a new one when readers keep the old version after a peer's
// edit.
type inodes struct {
	count   atomic.Uint64  // how many earlier inodes the node has had
	edited  atomic.Int64   // when a peer's edit came, in ns since 1970; 0: an open has refreshed the kernel's size since
	keeping []*keptVersion // guarded by the mutex of the node
}

// A keptVersion is the content of a file before a peer's edit, which its readers still see through an earlier kernel
// inode.
type keptVersion struct {
	inode uint64
	file  *file
	stat  unix.Statx_t
	since time.Time
	edit  period // of the newest edit
	timer *time.Timer
}

// inode returns the ID under which lookups give the node to the kernel.
func (n *node) inode() uint64 { return n.id | n.inodes.count.Load()<<nodeBits }

// keptBy returns the old version that an inode shows, or nil. The caller holds the mutex.
func (n *node) keptBy(inode uint64) *keptVersion {
	for _, k := range n.inodes.keeping {
		if k.inode == inode {
			return k
		}
	}
	return nil
}

// until returns the time until which h keeps the old version k, or zero if it does not. brief is true unless h is known
// to have been opened after the edit, or was probably opened after it and is in the middle of the file.
func (k *keptVersion) until(h *handle) (until time.Time, brief bool) {
	if h.inode != k.inode || h.locks.Load() || k.edit == (period{}) || h.since.Before(k.edit.from.Add(-clockError)) {
		return time.Time{}, true
	}
	size, read := int64(k.stat.Size), h.readUpTo.Load()
	midway := size > readAhead && read < size && (read > 0 || h.cached)
	if h.since.After(k.edit.until) || midway && h.since.After(k.edit.from) {
		return time.Unix(0, max(k.since.UnixNano(), h.readAt.Load())).Add(keepIdle), false
	}
	return k.since.Add(keepBriefly), true
}

// wanted returns how much longer any handle needs the old version k. brief says that each of those handles may have
// been opened before the edit, and so keeps k only for keepBriefly. The caller holds n.mu.
func (n *node) wanted(k *keptVersion) (left time.Duration, brief bool) {
	brief = true
	for _, h := range n.handles {
		if until, short := k.until(h); time.Until(until) > 0 {
			left, brief = max(left, time.Until(until)), brief && short
		}
	}
	return left, brief
}

// keepForReaders keeps the current version for the readers that need it, before the node switches to a peer's edit. The
// caller holds n.mu.
func (n *node) keepForReaders(edit period) {
	n.inodes.edited.Store(time.Now().UnixNano())
	if edit == (period{}) || n.file == nil {
		return
	}
	for _, k := range n.inodes.keeping {
		k.edit = edit
	}
	n.reviewKept()
	k := &keptVersion{inode: n.inode(), since: time.Now(), edit: edit}
	if n.writers > 0 || n.file.stat(&k.stat) != nil || n.file.download.isPostponed() {
		return
	}
	left, _ := n.wanted(k)
	if left <= 0 {
		return
	}
	k.file = n.file.use()
	k.timer = time.AfterFunc(left, func() {
		n.mu.Lock()
		defer n.mu.Unlock()
		n.reviewKept()
	})
	n.inodes.keeping = append(n.inodes.keeping, k)
	n.inodes.count.Add(1)
	n.read = version{}
	n.m.keeping.add(n)
}

// reviewKept ends the old versions that no handle keeps any more. The caller holds the mutex.
func (n *node) reviewKept() {
	n.endKept(func(k *keptVersion) bool {
		left, _ := n.wanted(k)
		if left > 0 {
			k.timer.Reset(left)
		}
		return left <= 0
	})
}

// endKept drops the old versions for which ends returns true. Their kernel inodes then show the current file. The
// caller holds n.mu.
func (n *node) endKept(ends func(*keptVersion) bool) {
	if len(n.inodes.keeping) == 0 {
		return
	}
	n.inodes.keeping = slices.DeleteFunc(n.inodes.keeping, func(k *keptVersion) bool {
		if !ends(k) {
			return false
		}
		k.timer.Stop()
		k.file.release()
		n.m.invalidator.later(func() { n.m.server.InodeNotify(k.inode, 0, 0) })
		return true
	})
	if len(n.inodes.keeping) == 0 {
		n.m.keeping.remove(n)
	}
}

// endKeptIf drops the old versions that readers keep, if ends returns true for them. It takes n.mu.
func (n *node) endKeptIf(ends func(*keptVersion) bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.endKept(ends)
}

// followAppends shows a peer's edit to the readers that keep the version before it, if the edit has only appended. They
// cannot get a mixture then, and may be waiting for the new lines of a log.
func (n *node) followAppends() {
	n.mu.Lock()
	if len(n.inodes.keeping) == 0 || n.file == nil {
		n.mu.Unlock()
		return
	}
	newest := n.inodes.keeping[len(n.inodes.keeping)-1]
	old, now := newest.file.use(), n.file.use()
	n.mu.Unlock()
	defer old.release()
	defer now.release()
	if old.download == nil && now.download == nil && beginsWith(int(now.ref), int(old.ref), int64(newest.stat.Size)) {
		n.endKeptIf(func(k *keptVersion) bool { return k == newest && n.file == now })
	}
}

// beginsWith reports whether the file whole begins with the size bytes of the file part.
func beginsWith(whole, part int, size int64) bool {
	a, b := make([]byte, min(size, readAhead)), make([]byte, min(size, readAhead))
	for off := int64(0); off < size; off += readAhead {
		want := int(min(size-off, readAhead))
		gotA, _ := readAt(whole, a[:want], off)
		gotB, _ := readAt(part, b[:want], off)
		if gotA < want || gotB < want || !bytes.Equal(a[:want], b[:want]) {
			return false
		}
	}
	return true
}

// endBriefKeeping shows the newest versions to the programs that may have had their files open before the edits.
func (m *Mount) endBriefKeeping(ctx context.Context) {
	begun := time.Now()
	for waits := true; waits && ctx.Err() == nil; {
		waits = false
		for _, n := range m.keeping.all() {
			n.endKeptIf(func(k *keptVersion) bool {
				_, brief := n.wanted(k)
				young := time.Since(k.since) < minKeepTime
				waits = waits || brief && young && k.since.Before(begun)
				return brief && !young
			})
		}
		if waits {
			time.Sleep(time.Millisecond)
		}
	}
}

// showNewestUnderLock is called when a process has locked the file of h. What it reads from now on, of any file, has to
// be the newest version.
func (h *handle) showNewestUnderLock(request *fuse.Context) {
	m, ended := h.n.m, false
	for _, n := range m.keeping.all() {
		ancestors := m.lockers.ancestry.of(request.Pid)
		n.endKeptIf(func(k *keptVersion) bool {
			ends := slices.ContainsFunc(n.handles, func(o *handle) bool {
				return o.inode == k.inode && (o == h || slices.Contains(ancestors, m.lockers.ancestry.processOf(o.opener)))
			})
			ended = ended || ends
			return ends
		})
	}
	if ended {
		m.awaitInvalidations(context.WithoutCancel(request))
	}
	if inode := h.inodeNow(); inode != h.n.inode() { // a local program may have written through the other inode
		m.server.InodeNotify(inode, 0, 0)
	}
}

func (h *handle) inodeNow() uint64 {
	h.n.mu.Lock()
	defer h.n.mu.Unlock()
	return h.inode
}

// invalidateEarlier drops the kernel's cache of the node's earlier kernel inodes that are open, and show the current
// file. It drops the pages from the offset from on, or only the attributes if from is negative.
func (n *node) invalidateEarlier(from int64) {
	if n.inodes.count.Load() == 0 {
		return
	}
	var list []uint64
	n.mu.Lock()
	for _, h := range n.handles {
		if h.inode != n.inode() && n.keptBy(h.inode) == nil && !slices.Contains(list, h.inode) {
			list = append(list, h.inode)
		}
	}
	n.mu.Unlock()
	for _, inode := range list {
		n.m.server.InodeNotify(inode, from, 0)
	}
}

// awaitOldReaders drops the old version of an earlier kernel inode that is opened again, as through a bind mount of the
// file. It first gives the version's readers keepBriefly to finish.
func (n *node) awaitOldReaders(inode uint64) {
	for begun, kept := time.Now(), true; kept; {
		kept = false
		n.endKeptIf(func(k *keptVersion) bool {
			kept = kept || k.inode == inode && time.Since(begun) < keepBriefly
			return k.inode == inode && !kept
		})
		if kept {
			time.Sleep(time.Millisecond)
		}
	}
}

// openedAs notes the inode of a new handle, and makes the kernel fetch its size again if a peer has edited the file.
// The kernel ignores the size in an answer that crosses an invalidation, so those have to be sent before.
func (h *handle) openedAs(inode uint64, out *fuse.OpenOut) {
	n := h.n
	edited := n.inodes.edited.Load()
	if edited == 0 && n.inodes.count.Load() == 0 {
		return
	}
	// If inode is h's own, it may still have become an earlier one since, but h is then one of its readers.
	earlier := inode != h.inodeNow()
	if earlier {
		n.awaitOldReaders(inode)
		out.OpenFlags &^= fuse.FOPEN_KEEP_CACHE
		n.mu.Lock()
		h.inode, n.read = inode, version{}
		n.reviewKept()
		n.mu.Unlock()
	}
	if earlier || time.Since(time.Unix(0, edited)) < recentEdit {
		ctx, cancel := context.WithTimeout(context.Background(), maxSettleTime)
		defer cancel()
		n.m.awaitInvalidations(ctx)
	}
	if edited != 0 || earlier {
		n.m.server.InodeNotify(inode, -1, 0)
	}
	if !earlier {
		n.inodes.edited.CompareAndSwap(edited, 0)
	}
}

// describeEarlier corrects the answer about the attributes of an inode that is not the node's newest.
func (n *node) describeEarlier(inode uint64, out *fuse.AttrOut) {
	if inode == n.inode() {
		return
	}
	out.SetTimeout(0)
	n.mu.Lock()
	k := n.keptBy(inode)
	n.mu.Unlock()
	if k != nil {
		n.setAttr(&out.Attr, &k.stat)
	}
}

// acquireFileAs returns the file whose content one kernel inode of n shows. old reports that this is a version before a
// peer's edit, which readers keep. The caller must release the file.
func (n *node) acquireFileAs(inode uint64) (f *file, old bool, err error) {
	f, err = n.acquireFile()
	if inode == n.inode() { // checked afterwards, because the count changes before the file does
		return f, false, err
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	k := n.keptBy(inode)
	if k == nil {
		return f, false, err
	}
	if err == nil {
		f.release()
	}
	return k.file.use(), true, nil
}

// noteRead notes how far a handle has read from disk.
func (h *handle) noteRead(end int64) {
	h.readAt.Store(time.Now().UnixNano())
	if end > h.readUpTo.Load() {
		h.readUpTo.Store(end)
	}
}
