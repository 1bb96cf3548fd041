package backend

import "syscall"

// errnoKinds has the errors of this system that mean one of ours.
var errnoKinds = map[syscall.Errno]error{
	39:   ErrFull,     // ERROR_HANDLE_DISK_FULL
	112:  ErrFull,     // ERROR_DISK_FULL
	1295: ErrFull,     // ERROR_DISK_QUOTA_EXCEEDED
	19:   ErrReadOnly, // ERROR_WRITE_PROTECT
	21:   ErrAway,     // ERROR_NOT_READY
	53:   ErrAway,     // ERROR_BAD_NETPATH
	55:   ErrAway,     // ERROR_DEV_NOT_EXIST
	64:   ErrAway,     // ERROR_NETNAME_DELETED
	1167: ErrAway,     // ERROR_DEVICE_NOT_CONNECTED
}
