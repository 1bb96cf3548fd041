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

// A program that opens a file with O_TRUNC rewrites it, and the peers keep the old version until it is done.
//
// At first the file only looks empty in the mount. The store's file is truncated at the first change, or when the
// handle is closed, synced or unlocked. So a command that has no output yet holds no lock, and a lock file can be
// opened while another machine has locked it.
//
// From the first change on, the node keeps the cluster's lock, and the folder does not read the file (see Rewriter).
// Closing one of several descriptors does not end that: shells do so before the command runs. A file that stays open
// with little output is a log, and is sent after all.

const (
	lockFileSize = 1 << 10 // bytes that a lock file holds at most, such as a process ID
	// lockFileWait is how long the open of such a file waits: what it takes a near node to give back a lock that it
	// does not use.
	lockFileWait = 200 * time.Millisecond

	// A rewrite is sent unfinished after a pause of rewritePause, or if it takes longer than rewriteTime plus a second
	// for each rewriteRate bytes, or longer than rewriteMost.
	rewritePause = 5 * time.Second
	rewriteTime  = 10 * time.Second
	rewriteRate  = 64 << 10
	rewriteMost  = 10 * time.Minute

	// releaseLag is how long the kernel's release of a handle may follow the close of its last descriptor.
	releaseLag = 20 * time.Millisecond
)

// rewrite is the state of a node that was opened with O_TRUNC.
type rewrite struct {
	pending atomic.Pointer[truncation] // nil: the store's file is as the mount shows it
	output  atomic.Pointer[output]     // nil: the folder may read the file
	flushed atomic.Int64               // when a descriptor was closed that may have been the last, in ns since 1970
	mu      sync.Mutex                 // held while either of them is set; taken before the mutex of the node
}

// A truncation is an O_TRUNC that has not reached the store yet.
type truncation struct {
	at     time.Time
	locked bool // the node had the cluster's lock then, and so the newest version
	size   uint64
	mtime  unix.StatxTimestamp
}

// covers reports whether the file that st describes was written before the truncation. A later write stays.
func (t *truncation) covers(st *unix.Statx_t) bool {
	return st.Size == t.size && st.Mtime == t.mtime || !t.locked && nanoseconds(st.Mtime) < t.at.UnixNano()
}

// An output is what a program writes after a truncation, and the peers do not get yet.
type output struct {
	lock  *writeState
	since time.Time
	timer *time.Timer
	last  atomic.Int64 // the time of the last write, in ns after since
	bytes atomic.Int64
	wake  atomic.Pointer[func()] // see Rewriter
}

// left returns how much longer the output is withheld.
func (o *output) left() time.Duration {
	earned := time.Duration(min(o.bytes.Load()/rewriteRate, int64(rewriteMost/time.Second))) * time.Second
	return min(time.Duration(o.last.Load())+rewritePause, rewriteTime+earned, rewriteMost) - time.Since(o.since)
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
		defer w.end(restTime)
		if err := n.stat(&st); err != nil {
			return err
		}
		if _, path := w.held(); st.Size == 0 || path == "" { // no peer has anything to keep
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

// beginChange takes the right to empty the file. flags are those that it is open with.
func (n *node) beginChange(request *fuse.Context, flags uint32) (*writeState, error) {
	ctx, cancel, claim := n.m.waitingToWrite(request, flags)
	defer cancel()
	return n.begin(ctx, need{exclusive: true}, func() (PathLock, string, error) { return n.holdEntry(ctx, claim) })
}

// tryChange is beginChange for a caller that goes on without the right if that is not had at once.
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

// truncatePending carries out a pending truncation. A version that was written after the open stays, unless always is
// set: the handle that has asked for the truncation is about to write, and must not leave parts of another content.
func (n *node) truncatePending(ctx *fuse.Context, flags uint32, always bool) error {
	r := &n.rewrite
	if r.pending.Load() == nil {
		return nil
	}
	w, err := n.beginChange(ctx, flags)
	if err != nil {
		return err
	}
	defer w.end(restTime)
	r.mu.Lock()
	defer r.mu.Unlock()
	var st unix.Statx_t
	if err := n.stat(&st); err != nil {
		return err
	}
	if t := r.pending.Load(); t == nil || !always && !t.covers(&st) {
		return nil
	}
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

// withhold keeps the lock w, and keeps the folder from reading the file. The caller holds the mutex of the rewrite.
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

// noteOutput notes that a program has written to the file.
func (n *node) noteOutput(bytes uint32) {
	if o := n.rewrite.output.Load(); o != nil {
		o.last.Store(int64(time.Since(o.since)))
		o.bytes.Add(int64(bytes))
	}
}

// sendOutput lets the folder send what was written since a truncation.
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
	o.lock.end(restTime)
}

// finishRewrite makes the store's file what the mount shows, and lets the folder send it.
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

// endRewrite is called when a handle is closed. A program that was refused its write, or its lock of a file that
// another machine has locked, leaves the file as it is.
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

// noteFlush is called when a thread closes a descriptor. Children that have only inherited it do not count.
func (h *handle) noteFlush(thread uint32) {
	if wrote := h.wrote.Swap(false); h.rewrites.Load() && (wrote || thread == h.opener) {
		h.n.rewrite.flushed.Store(time.Now().UnixNano())
		h.n.m.flushed.add(h.n)
	}
}

// endFlush is called when the handle that was flushed is released, or turns out to be still in use.
func (n *node) endFlush() {
	if n.rewrite.flushed.Swap(0) != 0 {
		n.m.flushed.remove(n)
	}
}

// awaitReleases is called before a change. close does not wait for the release that ends a rewrite, and the program's
// next change must not reach the peers before that file.
func (m *Mount) awaitReleases() {
	for _, n := range m.flushed.all() {
		for time.Since(time.Unix(0, n.rewrite.flushed.Load())) < releaseLag {
			time.Sleep(releaseLag / 200)
		}
		m.flushed.remove(n)
	}
}

// finishRewritesUnder is called before a program's lock of n ends. The next holder needs the files that were opened
// under it, also if they stay open.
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

// sendOutputOf is sendOutput for a name in the directory n.
func (n *node) sendOutputOf(name string) {
	if c := n.child(name); c != nil && c.rewrite.output.Load() != nil {
		c.sendOutput()
	}
}
