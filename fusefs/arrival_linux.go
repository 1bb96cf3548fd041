package fusefs

import (
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// arrivalStep is the interval at which a creation that waits for its lock checks whether the file has arrived.
const arrivalStep = 20 * time.Millisecond

// holdToCreate is holdName for a file that is to be created. Another machine may have created and locked it. So the
// wait ends with ErrHeld as soon as the file is here: opening it needs no lock.
func (n *node) holdToCreate(request *fuse.Context, name string) (Hold, string, error) {
	ctx, cancel, claim := waiting(request, n.m.o.NameWait)
	defer cancel()
	var (
		mu            sync.Mutex
		over, arrived bool
		check         *time.Timer
	)
	mu.Lock()
	check = time.AfterFunc(arrivalStep, func() {
		mu.Lock()
		defer mu.Unlock()
		if over {
			return
		}
		if arrived = n.in(func(d directory) error { return d.statName(name, new(unix.Statx_t)) }) == nil; arrived {
			cancel()
		} else {
			check.Reset(arrivalStep)
		}
	})
	mu.Unlock()
	hold, p, err := n.holdNameIn(ctx, claim, name)
	mu.Lock()
	defer mu.Unlock()
	over = true
	check.Stop()
	if err != nil && arrived {
		err = ErrHeld
	}
	return hold, p, err
}
