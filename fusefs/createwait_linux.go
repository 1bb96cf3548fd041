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

// This file handles a race between machines that create the same name, as flock(1) does with its lock file. The winner
// may keep the lock for long, so the loser stops waiting when the file arrives, and opens it instead.

// arrivalStep is the interval at which a creation that waits for its lock checks whether the file has arrived.
const arrivalStep = 20 * time.Millisecond

// holdToCreate takes the cluster's lock of a name that is to be created in the directory n. It fails with EEXIST if the
// name appears during the wait.
func (n *node) holdToCreate(request *fuse.Context, name string, dir bool) (PathLock, string, error) {
	exists := func() bool {
		return n.expected(name).isOther() || n.withDir(func(d directory) error { return d.statName(name, new(unix.Statx_t)) }) == nil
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

// errVanished reports that a peer's file appeared during the wait for its lock, and was removed before it could be
// opened. Create then starts again.
var errVanished = errors.New("the file has vanished")

// openArrived answers a create request by opening the existing file, which needs no lock. It returns ESTALE, so that
// the kernel retries the call as an ordinary open, if permissions have to be checked, or if a long transfer would block
// the directory.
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
