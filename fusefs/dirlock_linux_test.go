//go:build !386 && !arm

package fusefs

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"resonate/internal/test/level"
)

// A stallingFolder grants each lock when a function has returned.
type stallingFolder struct {
	fakeFolder
	stall func()
}

func (s stallingFolder) Acquire(context.Context, Claim) (PathLock, error) {
	s.stall()
	return localHold{}, nil
}

// A daemon that is killed while the kernel blocks its invalidation never exits.
func TestInvalidationWaitsForARenameOutsideTheKernel(t *testing.T) {
	level.E2E(t)
	var store string
	m, store, dir := mounted(t, stallingFolder{stall: func() {
		if err := os.Remove(filepath.Join(store, "other")); err != nil {
			return // the rename's second lock
		}
		stacks := make([]byte, 1<<20)
		for end := time.Now().Add(20 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
			if strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "(*dirLocks).await") {
				return
			}
		}
		t.Error("the invalidation does not wait for the request")
	}})
	for _, name := range []string{"f", "other"} {
		must(t, os.WriteFile(filepath.Join(store, name), nil, 0o644))
		m.Settle(t.Context()) // else the event of that write could drop the name from the kernel's cache again
		_, err := os.Stat(filepath.Join(dir, name))
		must(t, err)
	}
	must(t, os.Rename(filepath.Join(dir, "f"), filepath.Join(dir, "g")))
}
