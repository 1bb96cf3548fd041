package safefs

import (
	"os"
	"runtime"
)

// Chmod sets the permission bits (07777) of a file or directory. It never follows a link. For a link, Linux returns
// errors.ErrUnsupported, and other systems set the link's own bits.
func (r *Root) Chmod(l Label, path string, perm uint32) error {
	return pathError("chmod", path, r.onDir(l, path, func(p nameInDir) error { return p.chmod(perm) }))
}

// SetMTime sets the mtime, in nanoseconds since 1970, without following a link. The atime is unchanged.
func (r *Root) SetMTime(l Label, path string, ns int64) error {
	return pathError("set the time of", path, r.onDir(l, path, func(p nameInDir) error { return p.setMTime(ns) }))
}

// Chown sets owner and group, without following a link. It clears a file's setuid and setgid bits and capabilities.
func (r *Root) Chown(l Label, path string, uid, gid uint32) error {
	return pathError("chown", path, r.onDir(l, path, func(p nameInDir) error { return p.chown(uid, gid) }))
}

// Hide hides a file or directory whose name starts with a dot from the user's listings. Only Windows needs an attribute
// for that.
func (r *Root) Hide(l Label, path string) error {
	return pathError("hide", path, r.hide(l, path))
}

// Fchown is Chown for an open file that is not in place yet.
func Fchown(f *os.File, uid, gid uint32) error {
	defer runtime.KeepAlive(f)
	return pathError("chown", f.Name(), fchown(int(f.Fd()), uid, gid))
}

// onDir is change for an operation that may be on the root itself.
func (r *Root) onDir(l Label, path string, do func(nameInDir) error) error {
	if path != "." {
		return r.change(l, path, do)
	}
	if err := r.At(l); err != nil {
		return err
	}
	return r.at(path, do)
}

// fchmodMTime sets the permission bits (07777) and then the mtime (nanoseconds since 1970) of an open file, so that a
// new file has them before it is swapped in. Later writes change the mtime again. Darwin keeps only microseconds; Fstat
// shows the result.
func fchmodMTime(f *os.File, perm uint32, mtime int64) error {
	defer runtime.KeepAlive(f)
	if err := fchmod(int(f.Fd()), perm); err != nil {
		return pathError("chmod", f.Name(), err)
	}
	return setMTimeOf(f, mtime)
}

func setMTimeOf(f *os.File, mtime int64) error {
	defer runtime.KeepAlive(f)
	fd := int(f.Fd())
	return pathError("set the time of", f.Name(), retryEINTR(func() error { return futimens(fd, mtime) }))
}
