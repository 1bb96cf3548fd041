//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// This file lets a request wait for a transfer without blocking its directory. The kernel locks a directory during each
// request that changes a name in it. A few of those need a download, such as a hard link to a remote file, and would
// stall all programs in the directory. So such a request is deferred:
//
//  1. It waits for lockedWait, and then returns a transferError before it has changed anything.
//  2. deferring records the wait for the thread, invalidates the directory's attributes, and answers ESTALE.
//  3. The kernel retries the system call. It first fetches the directory's attributes to check permissions, without
//     the directory's lock. That GetAttr runs the recorded wait.
//  4. The request comes again, and now waits without a limit, because the kernel retries only once.

const (
	// lockedWait is how long a request waits for a transfer while the kernel has locked its directory.
	lockedWait = time.Second
	// repeatTime is how long the kernel may take to send a request again that was answered with ESTALE.
	repeatTime = 5 * time.Second
)

// A wait blocks until the transfer that a request needs has finished.
type wait func(request context.Context) error

// A transferError aborts a request that needs a long transfer. It carries the wait to run before the retry.
type transferError struct{ wait wait }

func (transferError) Error() string { return "the request waits for a transfer" }

// andThen adds next to the wait of err, if that is a transferError. The kernel retries a request only once, so the wait
// before the retry has to cover all the transfers that the request needs.
func andThen(err error, next wait) error {
	first, ok := errors.AsType[transferError](err)
	if !ok {
		return err
	}
	return transferError{func(request context.Context) error {
		if err := first.wait(request); err != nil {
			return err
		}
		return next(request)
	}}
}

// deferred records, by thread, the requests that the kernel is about to retry.
type deferred struct {
	any      atomic.Bool
	mu       sync.Mutex
	byThread map[uint32]deferral
}

type deferral struct {
	wait  wait // nil: the thread has waited
	since time.Time
}

func (d *deferred) put(thread uint32, w wait) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.byThread == nil {
		d.byThread = make(map[uint32]deferral)
	}
	d.byThread[thread] = deferral{w, time.Now()}
	d.any.Store(true)
}

// take removes the record of a thread's request that the kernel is about to retry. It returns the wait that is still to
// be run, or nil, and whether there was a record.
func (d *deferred) take(thread uint32) (wait, bool) {
	if !d.any.Load() {
		return nil, false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.byThread, func(_ uint32, r deferral) bool { return time.Since(r.since) > repeatTime })
	r, ok := d.byThread[thread]
	delete(d.byThread, thread)
	d.any.Store(len(d.byThread) > 0)
	return r.wait, ok
}

// await runs the recorded wait of the calling thread, if there is one. GetAttr calls it. It returns only EINTR, because
// the retried request reports any other failure itself.
func (d *deferred) await(cancel <-chan struct{}, in *fuse.InHeader) error {
	w, ok := d.take(in.Pid)
	if w != nil && statusOf(w(request(cancel, in))) == fuse.EINTR {
		return unix.EINTR
	}
	if ok {
		d.put(in.Pid, nil)
	}
	return nil
}

// deferrable runs a request that changes a name in the directory n. brief is true in the first attempt, in which do may
// return a transferError if it has not changed anything yet. The kernel then retries the request after the transfer.
func (n *node) deferrable(thread uint32, do func(brief bool) error) fuse.Status {
	return n.m.answer(n.id, n.deferring(thread, do))
}

// deferring is deferrable, but returns an error instead of a FUSE status.
func (n *node) deferring(thread uint32, do func(brief bool) error) error {
	_, repeated := n.m.deferred.take(thread)
	err := do(!repeated && thread != 0)
	if t, ok := errors.AsType[transferError](err); ok {
		n.m.deferred.put(thread, t.wait)
		n.invalidate(false)
		err = unix.ESTALE
	}
	return err
}

// defersIn returns the directory whose GetAttr can wait for a download on behalf of a change of the attributes of n.
// The change itself should not wait, because the kernel locks the file during it, and an unlink would wait for the file
// with the directory locked.
//
// It returns nil if the kernel might not retry the call: an open file may be changed through its descriptor, and a name
// that was stale a moment ago may have used up the one retry.
func (n *node) defersIn() *node {
	_, parent, name := n.lastSeen()
	if n.kind != unix.S_IFREG || n.isOpen() || n.m.stale.has(name) {
		return nil
	}
	return parent
}

// fetchWait returns the wait for the download of a file.
func (m *Mount) fetchWait(path string) wait {
	return func(request context.Context) error { return m.fetch(request, path) }
}

// briefly runs the wait w. If brief is set, it gives up after lockedWait, and returns a transferError that carries w.
func (w wait) briefly(request context.Context, brief bool) error {
	if !brief {
		return w(request)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer time.AfterFunc(lockedWait, cancel).Stop()
	if err := w(briefContext{ctx}); err == nil || ctx.Err() == nil {
		return err
	}
	return transferError{w}
}

// A briefContext marks a context whose cancellation withLazyTimeout must honour, which it otherwise ignores.
type briefContext struct{ context.Context }

// acquireWait returns the wait for a claim that has failed with ErrArriving. It acquires the lock, which waits for the
// transfer, and releases it again.
func (m *Mount) acquireWait(c Claim) wait {
	c.Brief = 0
	return func(request context.Context) error {
		ctx, cancel, _ := lockWaitContext(request, c.Wait)
		defer cancel()
		hold, err := m.o.Folder.Acquire(ctx, c)
		if err == nil {
			hold.Release()
		}
		return err
	}
}

// waitingForName returns the context and the claim with which a removal, a rename or a change of attributes waits for
// the cluster's lock. These need no content. With brief, a wait for a transfer ends after lockedWait.
func (m *Mount) waitingForName(request context.Context, brief bool) (context.Context, context.CancelFunc, Claim) {
	ctx, cancel, claim := lockWaitContext(request, m.o.NameWait)
	if claim.Entry = true; brief {
		claim.Brief = lockedWait
	}
	return ctx, cancel, claim
}
