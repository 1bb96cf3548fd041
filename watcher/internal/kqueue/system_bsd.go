//go:build darwin || freebsd

package kqueue

import "golang.org/x/sys/unix"

type keventT = unix.Kevent_t

const (
	filterRead, filterVnode = unix.EVFILT_READ, unix.EVFILT_VNODE

	evAdd, evDelete, evClear = unix.EV_ADD, unix.EV_DELETE, unix.EV_CLEAR

	noteDelete, noteWrite  = unix.NOTE_DELETE, unix.NOTE_WRITE
	noteAttrib, noteRename = unix.NOTE_ATTRIB, unix.NOTE_RENAME
)

var (
	newKqueue, closeKqueue = unix.Kqueue, unix.Close
	kevent, setKevent      = unix.Kevent, unix.SetKevent
)

// kernelLimits returns how many files a process and the whole machine may have open, or 0 if that is unknown.
func kernelLimits() (process, machine int) {
	p, _ := unix.SysctlUint32("kern.maxfilesperproc")
	m, _ := unix.SysctlUint32("kern.maxfiles")
	return int(p), int(m)
}
