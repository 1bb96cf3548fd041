package beneath

import (
	"errors"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// TryLeases finds out whether a refused lease means that somebody has a file open for writing, by asking for one on a
// file of its own in dir. Over NFS and SMB there is none without a delegation or an oplock, which the server gives as
// it likes: the answer is the same as if somebody wrote.
func (r *Root) TryLeases(l Label, dir string) error {
	path := dir + "/lease.part"
	if err := r.Remove(l, path); err != nil && !errors.Is(err, unix.ENOENT) { // of a run that was ended in the midst of this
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
		r.noLeases = true // that one was granted would tell nothing of the next
		return nil
	}
	if err = r.At("lease"); err == nil {
		var busy bool
		if busy, err = r.busyWriting(path); busy {
			err = unix.EAGAIN
		}
	}
	r.noLeases = errors.Is(err, unix.EAGAIN)
	return nil
}

// InUse tells whether anyone but this call has the regular file at path open. Where that cannot be asked, the answer is
// no.
func (r *Root) InUse(path string) bool {
	if Valid(path) != nil || r.noLeases {
		return false
	}
	fd, err := r.openUnknown(r.fd, path, unix.O_RDONLY)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	err = lease(fd, unix.F_WRLCK)
	if err == nil {
		err = lease(fd, unix.F_UNLCK)
	}
	return err == unix.EAGAIN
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
	_ = lease(int(f.Fd()), unix.F_UNLCK) // else the kernel has ended it
}

// Awaited tells whether somebody has tried to open the file since the lease was granted.
func (f Leased) Awaited() bool {
	defer runtime.KeepAlive(f.File)
	kind, err := unix.FcntlInt(f.Fd(), unix.F_GETLEASE, 0)
	return err != nil || kind != unix.F_WRLCK
}
