//go:build darwin || freebsd || (linux && portable)

package watcher

import (
	"fmt"
	"io/fs"
	"os"
	"sync"

	"resonate/watcher/internal/kqueue"
)

// Mechanism names the kernel's interface for change events.
const Mechanism = "kqueue"

// SeesSaves says whether batches list the files that writers have closed, and both names of each rename.
const SeesSaves = false

// A backend watches single directories.
type backend = kqueue.Watcher

// budget is shared by all watchers. It leaves half of the process's descriptors to the rest of the program.
var budget = sync.OnceValue(func() *kqueue.Budget { return &kqueue.Budget{Limit: kqueue.FileLimit() / 2} })

func openLibrary(_, sentinel string) (*backend, error) {
	return kqueue.New(kqueue.Options{Budget: budget(), Interval: defaults.poll, Barrier: sentinel})
}

func polledBy(l *backend) polledFiles { return polledFiles{l.Polled(), l.Interval()} }

// raiseFileLimit returns the command that makes room for more watches. A Go program raises its own soft limit, so the
// kernel's limits are those that count.
func raiseFileLimit(missing int) string {
	n := roomFor(kqueue.FileLimit(), 2*missing)
	return fmt.Sprintf("sysctl kern.maxfiles=%d kern.maxfilesperproc=%d", 2*n, n)
}

// isLeaf always returns false: on this system only a listing shows whether there are subdirectories.
func isLeaf(*os.File, fs.FileInfo) bool { return false }
