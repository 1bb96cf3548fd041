package safefs

import (
	"errors"
	"os"
	"runtime"
	"syscall"
)

// lacksOperation reports whether the error of an operation on a file of this user means that the file system does not
// have it. On macOS that has one more number than elsewhere: ENOTSUP is not EOPNOTSUPP.
func lacksOperation(err error) bool {
	return errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported)
}

// ProbeChmod finds out whether the file system refuses every chmod, as ZFS does with ACLs for Windows. It gives the
// open file f the mode that it has. No other call may be under way.
func (r *Root) ProbeChmod(l Label, f *os.File) error {
	defer runtime.KeepAlive(f)
	info, err := Fstat(f)
	if err != nil || systemLimits.NoModes {
		return err
	}
	if err = r.At(l); err == nil {
		err = fchmod(int(f.Fd()), info.Mode)
	}
	if !lacksOperation(err) {
		return pathError("chmod", f.Name(), err)
	}
	r.noChmod = int(info.UID) == os.Geteuid() // any disk refuses it for another user's file
	return nil
}

// RefusesChmod returns what ProbeChmod has found. If it is true, new files keep the mode that the file system gives
// them.
func (r *Root) RefusesChmod() bool { return r.noChmod }

// FchmodMTime is the function of that name for a file below the root. It leaves the mode alone if RefusesChmod.
func (r *Root) FchmodMTime(f *os.File, perm uint32, mtime int64) error {
	if r.noChmod {
		return setMTimeOf(f, mtime)
	}
	return fchmodMTime(f, perm, mtime)
}
