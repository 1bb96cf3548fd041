package node

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/control"
	"resonate/pkg/fs/safefs"
)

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
		o.Folder.Fault = func(l safefs.Label) error {
			if l == "publish" && stuck.Load() {
				return errors.New("it is stuck")
			}
			return nil
		}
	}
}
