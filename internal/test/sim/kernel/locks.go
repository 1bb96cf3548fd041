//go:build linux && (amd64 || arm64)

package kernel

import (
	"slices"

	"golang.org/x/sys/unix"
)

func (f *file) flock(a args) (int, errno) {
	want := a.int(1) &^ unix.LOCK_NB
	if want != unix.LOCK_SH && want != unix.LOCK_EX && want != unix.LOCK_UN {
		return 0, unix.EINVAL
	}
	f.lock = 0 // Linux releases the old lock before it requests the new one
	switch {
	case want == unix.LOCK_UN:
	case !f.anyOther(func(o *file) bool { return o.lock == unix.LOCK_EX || o.lock != 0 && want == unix.LOCK_EX }):
		f.lock = want
	case a[1]&unix.LOCK_NB == 0:
		panic("kernel: a flock that has to wait is not simulated")
	default:
		return 0, unix.EAGAIN
	}
	return 0, 0
}

// anyOther reports whether the inode has another open file that matches.
func (f *file) anyOther(matches func(*file) bool) bool {
	return slices.ContainsFunc(f.link.node.opens, func(o *file) bool { return o != f && matches(o) })
}

// A lease is what F_SETLEASE has granted to an open file.
type lease uint8

const (
	noLease lease = iota
	readLease
	writeLease
	brokenLease // an open would have waited for it; its holder can still release it
)

// kind returns the result of F_GETLEASE.
func (l lease) kind() int {
	switch l {
	case readLease:
		return unix.F_RDLCK
	case writeLease:
		return unix.F_WRLCK
	}
	return unix.F_UNLCK
}

func (f *file) setLease(kind int) errno {
	n := f.link.node
	switch {
	case !n.is(unix.S_IFREG):
		return unix.EINVAL
	case !n.isCallers():
		return unix.EACCES
	case kind == unix.F_UNLCK && f.lease != noLease:
		f.lease = noLease
	case kind == unix.F_RDLCK && !slices.ContainsFunc(n.opens, (*file).writes):
		f.lease = readLease
	case kind == unix.F_WRLCK && len(n.opens) == 1:
		f.lease = writeLease
	default:
		return unix.EAGAIN
	}
	return 0
}

// breakLeases reports whether an open may proceed. An open that would wait for the lease holders breaks the leases
// instead, because the opener may be running on a holder's goroutine.
func (n *inode) breakLeases(writes, waits bool) bool {
	for _, f := range n.opens {
		if f.lease == writeLease || f.lease == readLease && writes {
			if !waits {
				return false
			}
			f.lease = brokenLease
		}
	}
	return true
}
