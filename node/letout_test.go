package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"resonate/beneath"
	"resonate/control"
	"resonate/internal/level"
	"resonate/locker"
)

// TestUnlockWaitsForALongRead changes a large file under a lock for which another machine waits. Reading it exceeds the
// time limit for sending, but the next holder still gets it, without a conflict.
func TestUnlockWaitsForALongRead(t *testing.T) {
	level.E2E(t)
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	t.Parallel()
	var slow atomic.Bool
	a, b := pairOf(t, map[string]string{"film": "before"}, slowOnce(&slow))
	on := control.Resource{Path: "film"}
	held, err := a.Locks().Lock(t.Context(), control.LockRequest{Resource: on, TTL: time.Minute, Batch: true})
	if err != nil {
		t.Fatal(err)
	}
	next := make(chan error, 1)
	go func() {
		_, err := b.Locks().Lock(t.Context(), control.LockRequest{Resource: on, TTL: time.Minute, Wait: time.Minute})
		next <- err
	}()
	slow.Store(true)
	const size = 512 << 20 // reading it takes longer than offerPause, with a hole, too
	if err := os.Truncate(filepath.Join(a.dir, "film"), size); err != nil {
		t.Fatal(err)
	}
	if err := a.Locks().Unlock(t.Context(), held.ID); err != nil {
		t.Errorf("unlock: %v", err)
	}
	if slow.Load() {
		t.Log("it was read too fast to be held up")
	}
	if err := <-next; err != nil {
		t.Fatal(err)
	}
	if info, err := os.Stat(filepath.Join(b.dir, "film")); err != nil || info.Size() != size {
		t.Errorf("b has the lock, and finds %v, %v", info, err)
	}
	settled(t, a, b)
	if names := a.names(); !slices.Equal(names, []string{"film"}) {
		t.Errorf("afterwards there are %q", names)
	}
}

// TestUnlockGoesOnAlone cancels an unlock before the changes are sent, like an impatient script. The lock is released
// once they are sent, and not before.
func TestUnlockGoesOnAlone(t *testing.T) {
	t.Parallel()
	var stuck atomic.Bool
	a, b := pairOf(t, map[string]string{"f": "before"}, stuckWhile(&stuck))
	on := control.Resource{Path: "f"}
	held, err := a.Locks().Lock(t.Context(), control.LockRequest{Resource: on, TTL: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	stuck.Store(true)
	a.write("f", "mine")
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := a.Locks().Unlock(ctx, held.ID); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("unlock: got %v", err)
	}
	time.AfterFunc(time.Second, func() { stuck.Store(false) })
	next := b.locks("f", time.Minute)
	if got := b.read("f"); got != "mine" {
		t.Errorf("the next one has the lock, and reads %q", got)
	}
	b.unlocks(next)
	settled(t, a, b)
	if names := a.names(); !slices.Equal(names, []string{"f"}) {
		t.Errorf("afterwards there are %q", names)
	}
}

// stuckWhile blocks sending while stuck is true.
func stuckWhile(stuck *atomic.Bool) func(*Options) {
	return func(o *Options) {
		o.Folder.Fault = func(l beneath.Label) error {
			if l == "publish" && stuck.Load() {
				return errors.New("it is stuck")
			}
			return nil
		}
	}
}

// slowOnce has reading one long file take longer than letting out may, when slow says so.
func slowOnce(slow *atomic.Bool) func(*Options) {
	return func(o *Options) {
		o.Folder.Fault = func(l beneath.Label) error {
			if l == "offer.read" && slow.CompareAndSwap(true, false) {
				time.Sleep(locker.PublishTime + 2*time.Second)
			}
			return nil
		}
	}
}

// TestLockOutlastsWhatItBrings locks a file whose newest version takes longer to arrive than the lock's TTL. The lock
// is still held afterwards.
func TestLockOutlastsWhatItBrings(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	var stuck atomic.Bool
	a, b := pairOf(t, map[string]string{"f": "before"}, func(o *Options) {
		o.Folder.Fault = func(l beneath.Label) error {
			if l == "apply.swap" && stuck.Load() {
				return errors.New("it is stuck")
			}
			return nil
		}
	})
	stuck.Store(true)
	b.write("f", "newest")
	eventually(t, "it is let out", func() string {
		if e := b.agreed("f"); e.Author.Node != b.Replica().Node().String() {
			return fmt.Sprintf("agreed is %+v", e)
		}
		return ""
	})
	const ttl = 2 * time.Second
	time.AfterFunc(2*ttl, func() { stuck.Store(false) })
	held, err := a.Locks().Lock(t.Context(), control.LockRequest{Resource: control.Resource{Path: "f"}, TTL: ttl, Wait: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	if got := a.read("f"); got != "newest" {
		t.Errorf("a has the lock, and reads %q", got)
	}
	if _, err := a.Locks().Renew(t.Context(), held.ID, ttl); err != nil || time.Until(*held.Expires) <= 0 {
		t.Errorf("it is said to be held until %v; renewed: %v", held.Expires, err)
	}
}
