//go:build !portable

package safefs

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// TryLeases finds out whether a refused lease really means that a file is open for writing, by requesting one on a test
// file in dir. NFS and SMB grant a lease only with a delegation or an oplock, at the server's discretion, and a refusal
// looks the same as a writer.
func (r *Root) TryLeases(l Label, dir string) error {
	path := dir + "/lease.part"
	if err := r.Remove(l, path); err != nil && !errors.Is(err, unix.ENOENT) { // left by an interrupted run
		return err
	}
	f, err := r.Create(l, path, 0o600)
	if err != nil {
		return err
	}
	err = f.Close()
	if err == nil {
		err = r.tryLease(path)
	}
	return errors.Join(err, r.Remove(l, path))
}

func (r *Root) tryLease(path string) error {
	st, err := r.statfs()
	if err != nil {
		return err
	}
	switch uint32(st.Type) {
	case unix.NFS_SUPER_MAGIC, unix.SMB_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC:
		r.noLeases = true // one granted lease would say nothing about the next
		return nil
	}
	if err = r.At("lease"); err == nil {
		var busy bool
		if busy, err = r.BusyWriting(path); busy {
			err = unix.EAGAIN
		}
	}
	r.noLeases = errors.Is(err, unix.EAGAIN)
	return nil
}

// InUse reports whether the regular file at path is open anywhere else. Without a lease, only a lock shows that.
func (r *Root) InUse(path string) bool {
	if Valid(path) != nil {
		return false
	}
	fd, err := r.openUnknown(r.fd, path, unix.O_RDONLY)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	if err := lease(fd, unix.F_WRLCK); err != nil {
		return r.showsUse(fd, err)
	}
	_ = lease(fd, unix.F_UNLCK) // else the close releases it
	return false
}

func takeLease(f *os.File) error {
	defer runtime.KeepAlive(f)
	if err := lease(int(f.Fd()), unix.F_WRLCK); err != unix.EAGAIN {
		return err
	}
	return ErrInUse
}

func endLease(f *os.File) {
	defer runtime.KeepAlive(f)
	_ = lease(int(f.Fd()), unix.F_UNLCK) // fails only if the kernel has already broken the lease
}

// Awaited reports whether somebody has tried to open the file since the lease was granted.
func (f Leased) Awaited() bool {
	defer runtime.KeepAlive(f.File)
	kind, err := unix.FcntlInt(f.Fd(), unix.F_GETLEASE, 0)
	return err != nil || kind != unix.F_WRLCK
}
