// Package lockstep makes a run of concurrent Go code a function of a seed.
//
// Package testing/synctest gives a run its own clock. The order of goroutines, of map iteration and of select cases is
// still random, and no library can change that. So Main builds the tests with a few substitutions in Go's runtime
// (overlay.go). In that binary one goroutine runs at a time, and the seed picks the next whenever it blocks or calls
// runtime.Gosched. A simulated kernel can handle the system calls of a goroutine.
//
// Two things still differ between runs: addresses, and the results of real system calls.
package lockstep

import (
	"runtime"
	"syscall"
	"testing"
	"testing/cryptotest"
	"testing/synctest"
)

// patched has the functions that the substitutions add to the runtime. It is nil in an ordinary build.
var patched *additions

type additions struct {
	seed    func(seed uint64)
	enter   func(rawKernel)
	current func() rawKernel
}

type rawKernel = func(trap uintptr, args [6]uintptr) (r1, errno uintptr, handled bool)

// Run runs f in a synctest bubble, in the order that the seed determines. The test must not be parallel.
func Run(t *testing.T, seed uint64, f func(*testing.T)) {
	if patched == nil || runtime.GOMAXPROCS(0) != 1 {
		t.Fatal("the TestMain of this package has to call lockstep.Main")
	}
	defer runtime.GC() // the collector is off during a run
	cryptotest.SetGlobalRandom(t, seed)
	patched.seed(seed)
	synctest.Test(t, f)
}

// A Kernel handles a Linux system call, or leaves it to the real kernel. It may block.
//
// Arguments may point into the caller's stack, which must not move meanwhile. So a Kernel has 12 KiB of stack, and
// makes no system call itself. Calls that cannot fail, such as umask, never reach it.
type Kernel func(trap uintptr, args [6]uintptr) (r1 uintptr, errno syscall.Errno, handled bool)

// Go's poller uses three extra calls to query a Kernel. The first argument of each is a descriptor.
const (
	PollOpen  = 1<<16 + iota // succeeds if a read of the descriptor can return EAGAIN
	PollWait                 // blocks until the descriptor can be read, or is evicted
	PollEvict                // announces that the descriptor is about to be closed
)

// On runs f with a kernel. The goroutines that f starts keep that kernel, and so do the functions that f gives to
// time.AfterFunc and context.AfterFunc. Only a goroutine of Run may call On.
func On(k Kernel, f func()) {
	defer patched.enter(patched.current())
	patched.enter(func(trap uintptr, args [6]uintptr) (uintptr, uintptr, bool) {
		r1, errno, handled := k(trap, args)
		return r1, uintptr(errno), handled
	})
	f()
}
