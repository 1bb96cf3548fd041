//go:build unix

package backend

import "syscall"

// errnoKinds has the errors of this system that mean one of ours.
var errnoKinds = map[syscall.Errno]error{
	syscall.ENOSPC:    ErrFull,
	syscall.EDQUOT:    ErrFull,
	syscall.EROFS:     ErrReadOnly,
	syscall.EIO:       ErrAway,
	syscall.ENODEV:    ErrAway,
	syscall.ENXIO:     ErrAway,
	syscall.ENOTCONN:  ErrAway,
	syscall.ESTALE:    ErrAway,
	syscall.EHOSTDOWN: ErrAway,
}
