//go:build unix

package errkind

import "syscall"

// native has the one kind with two numbers. They differ only on macOS.
var native = map[syscall.Errno][]syscall.Errno{syscall.EOPNOTSUPP: {syscall.ENOTSUP}}
