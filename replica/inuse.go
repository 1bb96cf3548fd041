package replica

import (
	"cmp"
	"errors"
	"time"

	"resonate/beneath"
	"resonate/reconcile"
)

// On Windows, a program or a virus scanner can keep others from reading, replacing or deleting a file, and no event
// reports when that ends. Such a file is reported and tried again. It never counts as deleted.

const (
	inUseCause  = "in use by another program"
	inUseRemedy = "close it in that program; resonate retries automatically"

	inUseQuiet = 2 * time.Second // how long a peer's version is retried often, and not reported
	inUseOften = 50 * time.Millisecond
	inUsePause = time.Second
)

// waitWhileInUse delays a version whose path is in use.
func (r *Replica) waitWhileInUse(in *incoming, now time.Time) {
	if in.busy = cmp.Or(in.busy, now); now.Sub(in.busy) < inUseQuiet {
		in.pause(reconcile.ForRetry, now.Add(inUseOften))
		return
	}
	in.tries = max(in.tries, 1)
	in.pause(reconcile.ForRetry, now.Add(inUsePause))
	r.problem(in.path, inUseCause+": the peer's version waits", inUseRemedy)
}

// reportUnread reports why a file cannot be read.
func (r *Replica) reportUnread(path string, err error) {
	switch {
	case errors.Is(err, beneath.ErrInUse):
		r.problem(path, inUseCause+": it cannot be read", inUseRemedy)
	case errors.Is(err, beneath.ErrCloudOnly): // it is left out by design, and blocks nothing
		r.problem(path, "its content is only in the cloud, and resonate does not download it",
			`choose "Always keep on this device" for it, or leave it: everything else still syncs`)
	default:
		r.problem(path, "cannot be read: "+err.Error(), makeReadable)
	}
}

// inUse reports whether a path was in use when last tried.
func (r *Replica) inUse(path string) bool {
	p := r.problems.Of(syncOwner, path)
	return p != nil && p.Remedy == inUseRemedy
}
