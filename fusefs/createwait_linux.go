//go:build !386 && !arm

package fusefs

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/timers"
)

// arrivalStep is the interval at which a creation that waits for its lock checks whether the file has arrived.
const arrivalStep = 20 * time.Millisecond

// holdToCreate asks for the right to create a name. Another machine may have created and locked it. So the
// wait ends with EEXIST as soon as the name is here.
func (n *node) holdToCreate(request *fuse.Context, name string, dir bool) (PathLock, string, error) {
	exists := func() bool {
		return n.expected(name).isOther() || n.in(func(d directory) error { return d.statName(name, new(unix.Statx_t)) }) == nil
	}
	var arrived bool
	claim, most := limits(n.m.o.NameWait)
	claim.Dir = dir
	ctx, stop := onceWaited(request, func() (context.Context, context.CancelFunc) {
		ctx, cancel := waitFor(request, most)
		var checks sync.WaitGroup
		checks.Go(func() {
			for !arrived && timers.Sleep(ctx, arrivalStep) == nil {
				arrived = exists()
			}
			cancel()
		})
		return ctx, func() { cancel(); checks.Wait() }
	})
	hold, p, err := n.holdNameIn(ctx, claim, name)
	stop()
	if err != nil && arrived || errors.Is(err, ErrHeld) && exists() {
		err = unix.EEXIST
	}
	return hold, p, err
}

// errVanished reports that a file which has come while its lock was waited for has gone again.
var errVanished = errors.New("the file has vanished")

// openArrived opens a file that has come while its lock was waited for. That needs no lock. The kernel is made to
// repeat the request if it has to check that the caller may open the file, or if the directory would be blocked for a
// long transfer.
func (d directory) openArrived(ctx *fuse.Context, flags uint32, name string, out *fuse.CreateOut) error {
	n, err := d.lookup(name, &out.EntryOut)
	if err == unix.ENOENT && !d.expected(name).isOther() {
		return errVanished
	}
	if err != nil {
		return d.m.stale.note(name)
	}
	mayOpen := n.kind == unix.S_IFREG && ctx.Uid == d.m.owner.Uid && out.Uid == ctx.Uid && out.Mode&0o600 == 0o600
	if !mayOpen || d.expected(name).isLarge() || n.isRemote() && out.Size > largeFile {
		err = d.m.stale.note(name)
	} else if err = n.open(ctx, out.NodeId, flags, &out.OpenOut); err == unix.ESTALE {
		err = errVanished
	}
	if err != nil {
		n.forget(1)
	}
	out.SetAttrTimeout(0) // it may have been truncated
	return err
}
