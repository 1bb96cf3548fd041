package node

import (
	"testing"
	"time"

	"resonate/internal/control"
)

// TestLockOfANameThatIsAPath locks names. One that is also a path in the folder gets a warning.
func TestLockOfANameThatIsAPath(t *testing.T) {
	t.Parallel()
	a := newMachine(t, "a", map[string]string{"f": "1"})
	for name, want := range map[string]bool{"f": true, "g": false, "../a": false, ".resonate": false} {
		lock, err := a.Locks().Lock(t.Context(), control.LockRequest{Resource: control.Resource{Name: name}, TTL: time.Minute, Wait: time.Minute})
		if err != nil || (lock.Warning != "") != want {
			t.Errorf("%s: got the warning %q, %v; want one: %v", name, lock.Warning, err, want)
		}
	}
}
