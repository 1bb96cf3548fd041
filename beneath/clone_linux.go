package beneath

import (
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// Clone gives a new file the content of another without copying it, where the file system can have both share it
// (ioctl_ficlone(2)). It tells whether it has: if not, nothing was done.
func Clone(to, from *os.File) bool {
	defer runtime.KeepAlive(to)
	defer runtime.KeepAlive(from)
	return unix.IoctlFileClone(int(to.Fd()), int(from.Fd())) == nil
}
