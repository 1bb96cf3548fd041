package safefs

import (
	"strings"
	"syscall"
)

// holdPrefix starts the temporary name of a file during an emulated move or exchange. A crash may leave the name
// behind.
const holdPrefix = ".resonate-hold-"

// IsHoldingName reports whether a file has its name from an emulated move or exchange that was interrupted.
func IsHoldingName(name string) bool { return strings.HasPrefix(name, holdPrefix) }

// unsupported reports whether a rename failed because the kernel or the file system does not support its flags. EINVAL
// can also mean moving a directory into itself; the emulations then fail the same way.
func unsupported(err error) bool {
	return err == syscall.EINVAL || err == syscall.ENOSYS || err == syscall.EOPNOTSUPP || err == syscall.ENOTSUP
}
