package node

import (
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestUnlockThroughAnotherNode releases a lock through another machine, while its holder has unsent changes. The next
// holder gets them.
func TestUnlockThroughAnotherNode(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	var stuck atomic.Bool
	a, b := pairOf(t, map[string]string{"f": "before"}, stuckWhile(&stuck))
	for _, pair := range [][2]*testNode{{a, b}, {b, a}} {
		holder, other := pair[0], pair[1]
		held := holder.locks("f", time.Minute)
		stuck.Store(true)
		holder.write("f", holder.name)
		time.AfterFunc(time.Second, func() { stuck.Store(false) })
		other.unlocks(held)
		next := other.locks("f", time.Minute)
		if got := other.read("f"); got != holder.name {
			safety.Errorf(t, "%s has the lock, and reads %q", other.name, got)
		}
		other.unlocks(next)
	}
	settled(t, a, b)
	if names := a.names(); !slices.Equal(names, []string{"f"}) {
		t.Errorf("afterwards there are %q", names)
	}
}
