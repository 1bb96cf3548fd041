package kqueue

import (
	"golang.org/x/sys/unix"

	"resonate/watcher/internal/kqueue/fakekqueue"
)

// Linux has no kqueue. Tests run this package over a stand-in.

type keventT = fakekqueue.Kevent_t

const (
	filterRead, filterVnode = fakekqueue.EVFILT_READ, fakekqueue.EVFILT_VNODE

	evAdd, evDelete, evClear = fakekqueue.EV_ADD, fakekqueue.EV_DELETE, fakekqueue.EV_CLEAR

	noteDelete, noteWrite  = fakekqueue.NOTE_DELETE, fakekqueue.NOTE_WRITE
	noteAttrib, noteRename = fakekqueue.NOTE_ATTRIB, fakekqueue.NOTE_RENAME
)

var (
	newKqueue, closeKqueue = fakekqueue.Kqueue, fakekqueue.Close
	kevent, setKevent      = fakekqueue.Kevent, fakekqueue.SetKevent
)

const openForEvents = unix.O_RDONLY

func kernelLimits() (process, machine int) { return 0, 0 }
