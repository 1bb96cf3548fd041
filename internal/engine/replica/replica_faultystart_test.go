package replica

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"resonate/internal/folder"
	"resonate/internal/test/level"
	"resonate/internal/test/safety"
	"resonate/pkg/fs/safefs"
)

// Each file operation of a start fails once. The node then either refuses to start and says why, or runs on.
func TestFailureOfAnyFileOperationAtTheStartLosesNothing(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	base := tree{"f": "content", "d/g": "more"}
	a := startNode(t, "a", base)
	settled(t, a)
	a.end()
	var calls, failing atomic.Int64
	var opening atomic.Bool
	var failed atomic.Value
	a.tune = func(*Replica) { opening.Store(false) }
	fault := a.o.Fault
	a.o.Fault = func(l safefs.Label) error {
		if opening.Load() && calls.Add(1) == failing.Load() {
			failed.Store(l)
			return &unlikely{l}
		}
		return fault(l)
	}
	for n := int64(1); ; n++ {
		tree{folder.TmpDir + "/some.part": "", folder.TmpDir + "/alone": fmt.Sprint("of a user ", n), folder.UnstorableDir + "/" + fmt.Sprintf("%064x", n): "needed no more"}.write(t, a.dir)
		failing.Store(n)
		var err error
		until(t, "the folder is given back", func() bool { // as start has it
			calls.Store(0)
			opening.Store(true)
			err = a.tryStart()
			return err == nil || !strings.Contains(err.Error(), "in use by another resonate")
		})
		if err == nil && calls.Load() < n {
			break // all have had their turn
		}
		if err != nil {
			opening.Store(false)
			t.Logf("%v: refused: %v", failed.Load(), err)
			a.start()
		}
		until(t, fmt.Sprintf("no temporary file is left after %v failed", failed.Load()), func() bool { return leftovers(a) == "" })
		if user := fmt.Sprint("of a user ", n); !a.keeps(user) {
			safety.Errorf(t, "%v: %q is lost", failed.Load(), user)
		}
		if d := a.tree().diff(base); d != "" {
			t.Errorf("%v: %s", failed.Load(), d)
		}
		a.end()
	}
}

// unlikely is an error of a disk that says where it arose.
type unlikely struct{ at safefs.Label }

func (e *unlikely) Error() string { return "failed at " + string(e.at) }
func (e *unlikely) Unwrap() error { return syscall.EIO }

func TestDiskWithoutLocksIsNotTakenForAnotherDaemon(t *testing.T) {
	t.Parallel()
	a := newNode(t, "a", tree{"f": "content"})
	a.on("place.flock", func() error { return syscall.ENOLCK })
	if err := a.tryStart(); !errors.Is(err, syscall.ENOLCK) || strings.Contains(err.Error(), "in use") {
		t.Errorf("without locks: %v", err)
	}
	a.on("place.flock", nil)
	a.start()
	if err := a.tryStart(); err == nil || !strings.Contains(err.Error(), "in use by another resonate") {
		t.Errorf("a second daemon: %v", err)
	}
}
