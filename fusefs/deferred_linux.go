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

// The kernel locks a directory during a request that changes a name in it. A few of these do need a transfer, such as a
// hard link to a file that is not downloaded. Such a request fails with ESTALE, and the kernel repeats the system call
// once. On its way there it checks the permissions of the directory, before it takes the lock. The thread waits in that
// request for attributes.

const (
	// lockedWait is how long a request waits for a transfer while its directory is locked.
	lockedWait = time.Second
	// repeatTime is how long the kernel may take to repeat a request.
	repeatTime = 5 * time.Second
)

// A wait returns when a request no longer depends on a transfer.
type wait func(request context.Context) error

// A transferError ends a request that would have to wait.
type transferError struct{ wait wait }

func (transferError) Error() string { return "the request waits for a transfer" }

// andThen adds next to the wait of err, if that is a transferError. A request is repeated only once, so its wait has to
// cover all that it is going to need.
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

// deferred are the requests that the kernel is about to repeat.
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

// take removes the request of a thread, and reports whether there was one.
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

// await is called with each request for attributes. The repeated request reports all errors but an interruption.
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

// deferrable runs a request about a name in the directory n. If brief is set, do may return a transferError before it
// has changed anything.
func (n *node) deferrable(thread uint32, do func(brief bool) error) fuse.Status {
	return n.m.answer(n.id, n.deferring(thread, do))
}

// deferring is deferrable with an error for its result.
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

// defersIn returns the directory in which a change of the attributes of n can be deferred, or nil. The kernel locks the
// file for such a change, and a removal would wait for that with the directory locked. It repeats only calls that name
// a path, and those only once.
func (n *node) defersIn() *node {
	_, parent, name := n.lastSeen()
	if n.kind != unix.S_IFREG || n.isOpen() || n.m.stale.has(name) {
		return nil
	}
	return parent
}

// bringing returns the wait for the download of a file.
func (m *Mount) bringing(path string) wait {
	return func(request context.Context) error { return m.bring(request, path) }
}

// briefly waits. If brief is set, it returns a transferError after lockedWait.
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

// A briefContext ends a wait with a lazyTimeout, too.
type briefContext struct{ context.Context }

// awaitingHold returns the wait of a claim that has failed with ErrArriving.
func (m *Mount) awaitingHold(c Claim) wait {
	c.Brief = 0
	return func(request context.Context) error {
		ctx, cancel, _ := waiting(request, c.Wait)
		defer cancel()
		hold, err := m.o.Folder.Acquire(ctx, c)
		if err == nil {
			hold.Release()
		}
		return err
	}
}

// waitingForName is waiting for a removal, a rename or a change of attributes.
func (m *Mount) waitingForName(request context.Context, brief bool) (context.Context, context.CancelFunc, Claim) {
	ctx, cancel, claim := waiting(request, m.o.NameWait)
	if claim.Entry = true; brief {
		claim.Brief = lockedWait
	}
	return ctx, cancel, claim
}
