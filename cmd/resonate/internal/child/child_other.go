//go:build !linux

package child

import "syscall"

// stopWithParent can do nothing here: where we are killed, the process runs on, though the lock it runs under is not renewed any more.
func stopWithParent(*syscall.SysProcAttr) {}

// InForeground is not known here: a command whose input is no terminal cannot ask on one.
func InForeground() bool { return false }

// groupRuns tells whether there is a process of a group.
func groupRuns(id int) bool { return syscall.Kill(-id, 0) != syscall.ESRCH }
