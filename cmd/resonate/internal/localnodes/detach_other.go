//go:build !linux

package localnodes

import "syscall"

// Detached puts a child into a process group of its own, so that Ctrl-C reaches the demo alone, which ends the
// children in order.
func Detached() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setpgid: true} }
