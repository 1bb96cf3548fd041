//go:build !386 && !arm

package fusefs

import (
	"bytes"
	"math"
	"os"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"resonate/pkg/fs/safefs"
)

// The kernel checks modes and ACLs before it asks the mount. The daemon then acts with its own rights, so this file
// gives new files the owner, the group and the mode that they would get from the program itself.

const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"

	privileged = unix.S_ISUID | unix.S_ISGID
)

// A creation is the mode and the owner that a new file is to get.
type creation struct {
	perm     uint32
	asStored bool // the disk masks perm correctly: the umasks are equal, or a default ACL replaces them
	uid, gid int  // -1: no chown is needed
}

// creation computes the mode and the owner of a file that caller creates in dir.
func (m *Mount) creation(dir safefs.Ref, caller fuse.Caller, mode, umask uint32) creation {
	if mode&unix.S_IFMT == unix.S_IFREG {
		mode = m.intendedMode(caller.Pid, mode)
	}
	c := creation{perm: mode & 0o7777, uid: -1, gid: -1}
	if c.asStored = umask == m.umask || hasDefaultACL(dir); !c.asStored {
		c.perm &^= umask
	}
	var st unix.Statx_t
	switch {
	case caller.Owner == m.owner:
	case m.owner.Uid != 0 && caller.Uid != m.owner.Uid: // the file stays the daemon's, so setuid would grant its rights
		c.perm &^= privileged
	case dir.Stat(&st) == nil && st.Mode&unix.S_ISGID != 0:
		c.uid = int(caller.Uid)
	default:
		c.uid, c.gid = int(caller.Uid), int(caller.Gid)
	}
	return c
}

func hasDefaultACL(dir safefs.Ref) bool {
	size, err := dir.GetXattr(defaultACL, nil)
	return err == nil && size > 0
}

// ownUmask returns the umask of this process, or a number that is no umask. umask(2) cannot tell it without a change.
func ownUmask() uint32 {
	status, _ := os.ReadFile("/proc/self/status")
	if !bytes.Contains(status, []byte("\nUmask:")) {
		return math.MaxUint32
	}
	return uint32(statusField(status, "Umask", 8))
}

// initial returns the mode to create the file with. The setuid and setgid bits are added only after the chown.
func (c creation) initial() uint32 { return c.perm &^ privileged }

// finish sets owner and mode of the new file, and describes it.
func (c creation) finish(ref safefs.Ref, st *unix.Statx_t) error {
	perm := c.perm
	if c.uid >= 0 {
		if err := ref.Chown(c.uid, c.gid); err == unix.EPERM { // a user's daemon is not in that group, or FAT has no owners
			perm &^= privileged
		} else if err != nil {
			return err
		}
	}
	if err := ref.Stat(st); err != nil {
		return err
	}
	have, kind := uint32(st.Mode)&0o7777, uint32(st.Mode)&unix.S_IFMT
	if c.asStored {
		perm = perm&^0o777 | have&0o777
	}
	if kind == unix.S_IFDIR {
		perm |= have & unix.S_ISGID
	}
	if perm == have || kind == unix.S_IFLNK {
		return nil
	}
	if err := ref.Chmod(perm); err != nil && err != unix.EPERM { // FAT has no such bits
		return err
	}
	return ref.Stat(st)
}

// losePrivileges clears the setuid and setgid bits of a file that a user other than root has written to. The kernel
// does that by itself only if the daemon is not root.
func (m *Mount) losePrivileges(caller *fuse.Context, fd int) error {
	if caller.Uid == 0 || m.owner.Uid != 0 {
		return nil
	}
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return err
	}
	lost := st.Mode & unix.S_ISUID
	if st.Mode&unix.S_IXGRP != 0 {
		lost |= st.Mode & unix.S_ISGID
	}
	if lost == 0 {
		return nil
	}
	return unix.Fchmod(fd, st.Mode&0o7777&^lost)
}
