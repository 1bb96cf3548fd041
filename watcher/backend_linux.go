//go:build !portable

package watcher

import (
	"errors"
	"io/fs"
	"os"
	"strconv"
	"syscall"

	"github.com/fsnotify/fsnotify"
	"golang.org/x/sys/unix"
)

// Mechanism names the kernel's interface for change events.
const Mechanism = "inotify"

// SeesSaves says whether batches list the files that writers have closed, and both names of each rename.
const SeesSaves = true

// eventBuffer is the number of events taken from the kernel ahead of their handling.
const eventBuffer = 1024

// A backend watches single directories.
type backend = fsnotify.Watcher

func openLibrary(_, _ string) (*backend, error) {
	for {
		l, err := fsnotify.NewBufferedWatcher(eventBuffer)
		if !errors.Is(err, syscall.EMFILE) || !instances.freeOne() {
			return l, err
		}
	}
}

func polledBy(*backend) polledFiles { return polledFiles{} }

// raiseFileLimit returns the command that lets the process open more files.
func raiseFileLimit(missing int) string {
	var r syscall.Rlimit
	_ = syscall.Getrlimit(syscall.RLIMIT_NOFILE, &r) // an unknown limit counts as 0
	return "ulimit -n " + strconv.Itoa(roomFor(int(min(uint64(r.Cur), 1<<30)), missing))
}

// isLeaf reports whether an open directory certainly has no subdirectories. On ext4, XFS and tmpfs, a directory's link
// count is 2 plus the number of its subdirectories. Other file systems may report any number.
func isLeaf(dir *os.File, fi fs.FileInfo) bool {
	if !hasTwoLinks(fi) {
		return false
	}
	var st unix.Statfs_t
	if unix.Fstatfs(int(dir.Fd()), &st) != nil {
		return false
	}
	kind := uint32(st.Type)
	return kind == unix.EXT4_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC || kind == unix.TMPFS_MAGIC
}
