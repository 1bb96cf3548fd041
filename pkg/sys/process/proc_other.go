//go:build unix && (!linux || portable)

package process

import (
	"os/exec"
	"syscall"
)

// stopWithParent does nothing here: if we are killed, the process keeps running.
func stopWithParent(*syscall.SysProcAttr) {}

func startUnrelaxed(cmd *exec.Cmd) error { return cmd.Start() }

// InForeground is unknown here, so a command whose input is no terminal cannot prompt on one.
func InForeground() bool { return false }

// groupRuns reports whether a process of the group exists.
func groupRuns(id int) bool { return syscall.Kill(-id, 0) != syscall.ESRCH }
