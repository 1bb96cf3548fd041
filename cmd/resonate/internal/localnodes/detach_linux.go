package localnodes

import "syscall"

// Detached puts a child into its own process group, so that Ctrl-C reaches only the parent, which stops its children in
// order. On Linux the child also gets SIGTERM if the parent is killed.
func Detached() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
}
