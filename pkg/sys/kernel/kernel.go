// Package kernel finds out which newer system calls this Linux has, and stands in for those that it lacks. One binary
// runs from Linux 3.10 on, and under a container's seccomp filter, which answers ENOSYS or EPERM.
//
// Each call is tried once, when the process starts, so a later EPERM is always about the file.
//
//	call or feature          since  without it
//	fstatfs with O_PATH      3.12   Fstatfs uses /proc
//	renameat2                3.15   package safefs uses hard links and three moves, as on FreeBSD; no mount
//	memfd_create             3.17   package fusefs uses a temporary file
//	FICLONE                  4.5    files are copied
//	send queues in TCP_INFO  4.6    package sshconn does not know the backlog, as on other systems
//	Umask in /proc           4.7    package fusefs sets each new file's mode
//	statx                    4.11   Statx uses fstatat, which has no creation time
//	FAN_REPORT_FID           5.1    safefs.MonitorWrites fails, and files are read in full
//	utimensat_time64         5.1    see ShortTimes
//	openat2                  5.6    package safefs opens one name at a time, as on other systems
//	STATX_ATTR_MOUNT_ROOT    5.8    package safefs asks rename(2)
//	errors from syncfs       5.8    nothing: see Missing
//	fchmodat2                6.6    package safefs uses /proc
//
// The standard library has its own fallbacks for getrandom, copy_file_range, faccessat2 and pidfd_open.
package kernel

import "errors"

// ErrTime refuses a file time that this system cannot set: see ShortTimes.
var ErrTime = errors.New("this 32-bit system cannot set a date after January 2038 or before December 1901")

// Missing describes each safeguard that this system lacks, and the effect.
func Missing() []string { return running.missing() }

// ShortTimes reports whether this is a 32-bit program that can only set file times from December 1901 to January 2038.
// A later time on the disk may read as one before 1970.
func ShortTimes() bool { return running.shortTimes }

// gaps are what a kernel lacks.
type gaps struct {
	openat2, renameat2, statx bool
	syncErrors                bool
	shortTimes                bool
}

func (g gaps) missing() (list []string) {
	add := func(lacks bool, text string) {
		if lacks {
			list = append(list, text)
		}
	}
	add(g.renameat2, "renameat2 (Linux 3.15): a file is absent for an instant while it is replaced, and there is no mount")
	add(g.statx, "statx (Linux 4.11): creation times are unknown, so a new file can be taken for a renamed one")
	add(g.shortTimes, "64-bit file times (Linux 5.1): files dated after January 2038 are refused")
	add(g.openat2, "openat2 (Linux 5.6): resonate itself keeps paths inside the folder, one name at a time, which is slower")
	add(g.syncErrors, "errors from syncfs (Linux 5.8): a disk's failure to write a large batch of files can go unnoticed")
	return list
}
