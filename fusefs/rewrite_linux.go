//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file handles O_TRUNC. In "command >file", the file is empty or incomplete for a while, and peers should keep the
// old version until the command is done. A rewrite has two phases:
//
//   - Pending: the file only looks empty in the mount. It is truncated on disk at the first change, or when the handle
//     is closed, synced or unlocked. So a command without output holds no lock yet, and a lock file can be opened
//     while another machine has locked it.
//   - Output: from the first change on, the node keeps the cluster's lock, and the replica does not read the file (see
//     Users.Rewrites). This ends with the handle's release, and not with the close of one descriptor, because shells
//     close duplicates before the command runs.
//
// A file that stays open with little output is probably a log, and is sent unfinished.

const (
	lockFileSize = 1 << 10 // bytes that a lock file holds at most, such as a process ID
	// lockFileWait is how long the open of a possible lock file waits for the cluster's lock. It is enough for a nearby
	// machine to return an idle delegation.
	lockFileWait = 200 * time.Millisecond

	// A rewrite is sent unfinished after a pause of rewritePause, or if it takes longer than rewriteTime plus a second
	// for each rewriteRate bytes, or longer than maxRewriteTime.
	rewritePause   = 5 * time.Second
	rewriteTime    = 10 * time.Second
	rewriteRate    = 64 << 10
	maxRewriteTime = 10 * time.Minute

	// releaseLag is how long the kernel's release of a handle may follow the close of its last descriptor.
	releaseLag = 20 * time.Millisecond
)

// rewrite is the state of a node that was opened with O_TRUNC.
type rewrite struct {
	pending atomic.Pointer[truncation] // nil: the file on disk is as the mount shows it
	output  atomic.Pointer[output]     // nil: the replica may read the file
	flushed atomic.Int64               // when a descriptor was closed that may have been the last, in ns since 1970
	// mu is held while pending or output is set. It is taken before the mutex of the node.
	mu sync.Mutex
}

// A truncation is an O_TRUNC that is not carried out on disk yet. size and mtime describe the file at the open.
type truncation struct {
	at     time.Time
	locked bool // the node had the cluster's lock then, and so the newest version
	size   uint64
	mtime  unix.StatxTimestamp
}

// covers reports whether the truncation applies to the file that st describes. It does not if the file was written
// after the open.
func (t *truncation) covers(st *unix.Statx_t) bool {
	return st.Size == t.size && st.Mtime == t.mtime || !t.locked && nanoseconds(st.Mtime) < t.at.UnixNano()
}

// An output tracks what a program has written since a truncation, while that is withheld from the peers.
type output struct {
	lock  *writeState
	since time.Time
	timer *time.Timer
	last  atomic.Int64 // the time of the last write, in ns after since
	bytes atomic.Int64
	wake  atomic.Pointer[func()] // tells the replica that it may read the file (Users.Rewrites)
}

// left returns how much longer the output is kept from the peers.
func (o *output) left() time.Duration {
	earned := time.Duration(min(o.bytes.Load()/rewriteRate, int64(maxRewriteTime/time.Second))) * time.Second
	return min(time.Duration(o.last.Load())+rewritePause, rewriteTime+earned, maxRewriteTime) - time.Since(o.since)
}

// Rewrites implements View.
func (m *Mount) Rewrites(inode uint64, done func()) bool {
	for _, n := range m.rewriting.all() {
		is, _, _ := n.lastSeen()
		if o := n.rewrite.output.Load(); o != nil && is.number == inode {
			o.wake.Store(&done)
			return n.rewrite.output.Load() == o
		}
	}
	return false
}

// openToRewrite is open with O_TRUNC.
func (n *node) openToRewrite(ctx *fuse.Context, flags uint32, out *fuse.OpenOut) (h *handle, err error) {
	if h, err = n.openWithoutContent(ctx, flags, out); err != nil {
		return nil, err
	}
	if err := h.beginRewrite(ctx, flags); err != nil {
		h.release()
		return nil, err
	}
	return h, nil
}

// beginRewrite makes the file look empty. It does not wait for another machine's lock of what may be a lock file.
func (h *handle) beginRewrite(ctx *fuse.Context, flags uint32) error {
	n := h.n
	sections, err := n.m.sections(ctx.Pid, n)
	var st unix.Statx_t
	if err = errors.Join(err, n.stat(&st)); err != nil {
		return err
	}
	var w *writeState
	small := st.Size <= lockFileSize
	if small {
		w, err = n.tryChange(ctx)
	} else {
		w, err = n.beginChange(ctx, flags)
	}
	switch {
	case err == nil:
		defer w.end(writeLinger)
		if err := n.stat(&st); err != nil {
			return err
		}
		if _, path := w.held(); st.Size == 0 || path == "" { // the peers have no old content to keep
			return n.write(ctx, flags, truncate(0))
		}
	case !small || statusOf(err) != fuse.EBUSY:
		return err
	}
	n.rewrite.mu.Lock()
	defer n.rewrite.mu.Unlock()
	h.sections = sections
	h.rewrites.Store(true)
	n.rewrite.pending.Store(&truncation{at: time.Now(), locked: err == nil, size: st.Size, mtime: st.Mtime})
	n.m.rewriting.add(n)
	return nil
}

// beginChange takes the cluster's lock for emptying the file, without downloading it. flags are those of the open.
func (n *node) beginChange(request *fuse.Context, flags uint32) (*writeState, error) {
	ctx, cancel, claim := n.m.waitingToWrite(request, flags)
	defer cancel()
	return n.begin(ctx, need{exclusive: true}, func() (PathLock, string, error) { return n.holdEntry(ctx, claim) })
}

// tryChange is beginChange with the short timeout lockFileWait, for a caller that can continue without the lock.
func (n *node) tryChange(request *fuse.Context) (*writeState, error) {
	ctx, cancel := onceWaited(request, func() (context.Context, context.CancelFunc) {
		return context.WithTimeout(context.WithoutCancel(request), min(n.m.o.WriteWait, lockFileWait))
	})
	defer cancel()
	return n.begin(ctx, need{exclusive: true}, func() (PathLock, string, error) { return n.holdEntry(ctx, Claim{}) })
}

// looksEmpty reports whether a truncation hides the content of f.
func (n *node) looksEmpty(f *file) bool {
	var st unix.Statx_t
	t := n.rewrite.pending.Load()
	return t != nil && f.stat(&st) == nil && t.covers(&st)
}

// showTruncation corrects out, which was made of st, if a truncation is pending.
func (n *node) showTruncation(out *fuse.Attr, st *unix.Statx_t) {
	if t := n.rewrite.pending.Load(); t != nil && t.covers(st) {
		out.Size, out.Blocks = 0, 0
		out.SetTimes(nil, &t.at, &t.at)
	}
}

// truncatePending carries out a pending truncation. It spares a version that was written after the open, unless always
// is set. always is for the handle that asked for the truncation and is about to write, which must not leave parts of
// another content behind.
func (n *node) truncatePending(ctx *fuse.Context, flags uint32, always bool) error {
	r := &n.rewrite
	if r.pending.Load() == nil {
		return nil
	}
	w, err := n.beginChange(ctx, flags)
	if err != nil {
		return err
	}
	defer w.end(writeLinger)
	r.mu.Lock()
	defer r.mu.Unlock()
	var st unix.Statx_t
	if err := n.stat(&st); err != nil {
		return err
	}
	if t := r.pending.Load(); t == nil || !always && !t.covers(&st) {
		return nil
	}
	// A small locked file probably names its holder, which other machines should see at once.
	if namesHolder := st.Size <= lockFileSize && n.hasLock(func(rangeLock) bool { return true }); !namesHolder {
		n.withhold(w)
	}
	if _, path := w.held(); path != "" {
		err = n.emptyPostponed(path)
	}
	if err == nil {
		err = n.write(ctx, flags, truncate(0))
	}
	if err == nil {
		r.pending.Store(nil)
	}
	return err
}

// withhold keeps a file that is being rewritten from the peers until sendOutput: it keeps the cluster's lock w, and
// stops the replica from reading the file. The caller holds n.rewrite.mu.
func (n *node) withhold(w *writeState) {
	if n.rewrite.output.Load() != nil {
		return
	}
	n.mu.Lock()
	w.users++
	n.mu.Unlock()
	o := &output{lock: w, since: time.Now()}
	o.timer = time.AfterFunc(rewritePause, func() {
		n.rewrite.mu.Lock()
		left, current := o.left(), n.rewrite.output.Load() == o
		if current && left > 0 {
			o.timer.Reset(left)
		}
		n.rewrite.mu.Unlock()
		if current && left <= 0 {
			n.sendOutput()
		}
	})
	n.rewrite.output.Store(o)
}

// noteOutput records that a program has written to the file.
func (n *node) noteOutput(bytes uint32) {
	if o := n.rewrite.output.Load(); o != nil {
		o.last.Store(int64(time.Since(o.since)))
		o.bytes.Add(int64(bytes))
	}
}

// sendOutput lets the replica send a file that was kept from the peers while a program was rewriting it.
func (n *node) sendOutput() {
	r := &n.rewrite
	r.mu.Lock()
	o := r.output.Swap(nil)
	if r.pending.Load() == nil {
		n.m.rewriting.remove(n)
		for _, h := range n.openHandles() {
			h.rewrites.Store(false)
		}
	}
	r.mu.Unlock()
	if o == nil {
		return
	}
	o.timer.Stop()
	n.publish()
	if wake := o.wake.Load(); wake != nil {
		(*wake)()
	}
	o.lock.end(writeLinger)
}

// finishRewrite carries out a pending truncation, and lets the replica send the file.
func (n *node) finishRewrite(ctx *fuse.Context) error {
	if n.rewrite.pending.Load() == nil && n.rewrite.output.Load() == nil {
		return nil
	}
	defer n.sendOutput()
	if _, err := n.path(); err != nil { // a peer has replaced or deleted the file: its old version is in the history
		return nil
	}
	return n.truncatePending(ctx, 0, false)
}

// endRewrite finishes the rewrite of a handle that is released. The file keeps its content if the program's write has
// failed, or if it did not get its lock on a file that another machine has locked.
func (h *handle) endRewrite() {
	n := h.n
	if !h.rewrites.Swap(false) {
		return
	}
	defer n.endFlush()
	t := n.rewrite.pending.Load()
	refusedLock := t != nil && !t.locked && h.locks.Load() && !n.hasLock(func(l rangeLock) bool { return l.by == h.number })
	if t != nil && !refusedLock && !h.failed.Load() {
		if err := n.finishRewrite(h.asOpener()); err != nil {
			n.m.o.Log.Warn("a program has opened a file to empty it, and it keeps its content: try again",
				"path", n.writtenAt(), "cause", err)
		}
	}
	n.rewrite.mu.Lock()
	others := slices.ContainsFunc(n.openHandles(), func(o *handle) bool { return o.rewrites.Load() })
	dropped := !others && n.rewrite.pending.Swap(nil) != nil
	n.rewrite.mu.Unlock()
	if dropped {
		n.m.invalidator.later(func() { n.invalidate(false) })
	}
	if !others {
		n.sendOutput()
	}
}

// noteFlush records that a descriptor of a rewrite was closed, so that awaitReleases waits for the release that may
// follow. A close by a child that has only inherited the descriptor does not count.
func (h *handle) noteFlush(thread uint32) {
	if wrote := h.wrote.Swap(false); h.rewrites.Load() && (wrote || thread == h.opener) {
		h.n.rewrite.flushed.Store(time.Now().UnixNano())
		h.n.m.flushed.add(h.n)
	}
}

// endFlush stops other changes from waiting for the release of a rewritten file whose descriptor was just closed. It is
// called when the handle is released, or turns out to be still in use.
func (n *node) endFlush() {
	if n.rewrite.flushed.Swap(0) != 0 {
		n.m.flushed.remove(n)
	}
}

// awaitReleases waits briefly for the kernel to release the files that were opened with O_TRUNC and have just been
// closed. It runs before each change, because close returns before the kernel sends the release, and the program's next
// change must not reach the peers before the rewritten file.
func (m *Mount) awaitReleases() {
	for _, n := range m.flushed.all() {
		for time.Since(time.Unix(0, n.rewrite.flushed.Load())) < releaseLag {
			time.Sleep(releaseLag / 200)
		}
		m.flushed.remove(n)
	}
}

// finishRewritesUnder is called before a program's lock of n ends. It lets the replica send the files that were opened
// with O_TRUNC under the lock, because the next holder needs them, also if they stay open.
func (n *node) finishRewritesUnder(ctx *fuse.Context) (err error) {
	for _, other := range n.m.rewriting.all() {
		claim := n.locks.claim.Load()
		other.rewrite.mu.Lock()
		under := claim != nil && slices.ContainsFunc(other.openHandles(), func(h *handle) bool {
			return h.rewrites.Load() && !h.failed.Load() && (other == n && h.locks.Load() || slices.Contains(h.sections, claim))
		})
		other.rewrite.mu.Unlock()
		if under {
			err = errors.Join(err, other.finishRewrite(ctx))
		}
	}
	return err
}

// sendOutputOf lets the replica send the file with a name in the directory n, if it is kept from the peers because a
// program is rewriting it.
func (n *node) sendOutputOf(name string) {
	if c := n.child(name); c != nil && c.rewrite.output.Load() != nil {
		c.sendOutput()
	}
}
