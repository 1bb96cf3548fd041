//go:build !portable

package watcher

import (
	"strconv"
	"syscall"

	"github.com/fsnotify/fsnotify"
)

// Mechanism names the kernel's interface for change events.
const Mechanism = "inotify"

// eventBuffer is the number of events taken from the kernel ahead of their handling.
const eventBuffer = 1024

// A library watches single directories.
type library = fsnotify.Watcher

func openLibrary(sentinel string) (*library, error) { return fsnotify.NewBufferedWatcher(eventBuffer) }

// polledFiles returns the number of files in watched directories whose writes raise no event.
func polledFiles(*library) int { return 0 }

// raiseFileLimit returns the command that lets the process open more files.
func raiseFileLimit(missing int) string {
	return "ulimit -n " + strconv.Itoa(roomFor(fileLimit(), missing))
}

func fileLimit() int {
	var r syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r); err != nil {
		return 0
	}
	return int(min(uint64(r.Cur), 1<<30))
}
