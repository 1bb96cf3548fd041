package kqueue

import (
	"golang.org/x/sys/unix"

	"resonate/watcher/internal/kqueue/standin"
)

// Linux has no kqueue. Tests run this package over a stand-in.

type keventT = standin.Kevent_t

const (
	filterRead, filterVnode = standin.EVFILT_READ, standin.EVFILT_VNODE

	evAdd, evDelete, evClear = standin.EV_ADD, standin.EV_DELETE, standin.EV_CLEAR

	noteDelete, noteWrite  = standin.NOTE_DELETE, standin.NOTE_WRITE
	noteAttrib, noteRename = standin.NOTE_ATTRIB, standin.NOTE_RENAME
)

var (
	newKqueue, closeKqueue = standin.Kqueue, standin.Close
	kevent, setKevent      = standin.Kevent, standin.SetKevent
)

const openForEvents = unix.O_RDONLY

func kernelLimits() (process, machine int) { return 0, 0 }
