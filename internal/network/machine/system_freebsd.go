package machine

import "syscall"

// systemID returns the ID of this installation of the system, or "".
func systemID() string {
	id, _ := syscall.Sysctl("kern.hostuuid")
	return id
}
