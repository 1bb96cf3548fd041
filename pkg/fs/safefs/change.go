package safefs

import (
	"os"
	"strings"
	"syscall"
)

// Create creates a new file, open for reading and writing, with exactly the permission bits perm (07777) regardless of
// the umask. If the file system cannot store these bits (FAT), Fstat shows what the file got. After any other error an
// empty file may be left behind.
func (r *Root) Create(l Label, path string, perm uint32) (_ *os.File, err error) {
	defer wrapError(&err, "create", path)
	if err := r.beforeOp(l, path); err != nil {
		return nil, err
	}
	// Keep the file private until its mode is set.
	fd, err := r.open(r.fd, path, syscall.O_CREAT|syscall.O_EXCL|syscall.O_RDWR|oNoFollow, perm&0o600)
	if err != nil {
		return nil, err
	}
	if perm != 0o600 { // otherwise the umask may have removed bits, which is harmless
		err = fchmod(fd, perm)
	}
	if err != nil && !lacksOperation(err) {
		closeFD(fd)
		return nil, err
	}
	return r.file(fd, path), nil
}

// Mkdir creates a new directory with exactly the permission bits perm (07777), as Create does.
func (r *Root) Mkdir(l Label, path string, perm uint32) error {
	return pathError("mkdir", path, r.change(l, path, func(p nameInDir) error { return p.mkdir(perm) }))
}

// MkdirAll creates the directory path and any missing parents, with the permission bits perm. Existing directories are
// not changed.
func (r *Root) MkdirAll(l Label, path string, perm uint32) (err error) {
	defer wrapError(&err, "mkdir", path)
	if err := validDir(path); err != nil {
		return err
	}
	if err := r.At(l); err != nil {
		return err
	}
	if err := r.isDir(path); err != syscall.ENOENT {
		return err
	}
	if r.at(path, func(p nameInDir) error { return p.mkdir(perm) }) == nil { // usually only the last one is missing
		return nil
	}
	// Open each directory from its parent: a path may have tens of thousands of elements.
	at, err := r.place(".")
	if err != nil {
		return err
	}
	for more := true; more; {
		at.name, path, more = strings.Cut(path, "/")
		if err := at.mkdir(perm); err != nil && err != syscall.EEXIST {
			at.close()
			return err
		}
		fd, err := r.open(at.fd, at.name, dirFlags, 0) // fails if an existing name is a file
		at.close()
		if err != nil {
			return err
		}
		at = nameInDir{fd: fd, owned: true}
	}
	at.close()
	return nil
}

func (r *Root) isDir(path string) error {
	fd, err := r.open(r.fd, path, dirFlags, 0)
	if err == nil {
		closeFD(fd)
	}
	return err
}

// Symlink creates a symbolic link at path, which must not exist. target may be anything: no Root ever follows it.
// On Windows the error is ErrNoSymlinks.
func (r *Root) Symlink(l Label, target, path string) error {
	return pathError("symlink", path, r.change(l, path, func(p nameInDir) error {
		return p.symlink(target)
	}))
}

// Link creates to, which must not exist, as a hard link to the file from.
func (r *Root) Link(l Label, from, to string) error {
	return linkError("link", from, to, r.on2(l, from, to, func(a, b nameInDir) error {
		info, err := a.lstat()
		if err == nil && info.Kind != File {
			err = ErrNotRegular
		}
		if err != nil {
			return err
		}
		return link(a, b)
	}))
}

// Move renames from to to. If to exists, the error is fs.ErrExist. If the kernel or the file system cannot do that
// atomically, see moveByLink. On Windows the error is ErrInUse while a program holds from, or anything below it.
func (r *Root) Move(l Label, from, to string) error {
	return linkError("move", from, to, r.onExact(l, from, to, from, func(a, b nameInDir) error { return r.move(l, a, b) }))
}

// Exchange swaps a and b, which must both exist and may be of any kind. If the kernel or the file system cannot do that
// atomically, see exchangeByMoves: for that case a should be our file, and b the user's. That is always so on
// Windows, where a also gets b's ACL and hidden attribute, and the error is ErrInUse while a program writes to b.
func (r *Root) Exchange(l Label, a, b string) error {
	return linkError("exchange", a, b, r.onExact(l, a, b, b, func(a, b nameInDir) error { return r.exchange(l, a, b, nil) }))
}

// Remove removes path, which must not be a directory.
func (r *Root) Remove(l Label, path string) error {
	return pathError("remove", path, r.on(l, path, func(p nameInDir) error {
		if err := r.exact(path); err != nil {
			return err
		}
		return p.unlink()
	}))
}

// RemoveDir removes an empty directory.
func (r *Root) RemoveDir(l Label, path string) error {
	return pathError("rmdir", path, r.on(l, path, func(p nameInDir) error {
		if err := r.exact(path); err != nil {
			return err
		}
		defer r.dirs.drop(path)
		return p.rmdir()
	}))
}

// SyncDir flushes a directory's entries to stable storage.
func (r *Root) SyncDir(path string) error {
	fd, err := r.openDir(path)
	if err == nil {
		err = retryEINTR(func() error { return fullSync(fd) })
		closeFD(fd)
	}
	return pathError("sync", path, err)
}

// on runs a labelled operation on the parent directory and last element of path.
func (r *Root) on(l Label, path string, do func(nameInDir) error) error {
	if err := r.beforeOp(l, path); err != nil {
		return err
	}
	return r.at(path, do)
}

// change is on for an operation that leaves something at path, which the next SyncPaths is to sync.
func (r *Root) change(l Label, path string, do func(nameInDir) error) error {
	return r.on(l, path, func(p nameInDir) error {
		defer r.unsynced.add(path)
		return do(p)
	})
}

// onExact is on2, but first checks that the path exact is spelled as on disk.
func (r *Root) onExact(l Label, a, b, exact string, do func(a, b nameInDir) error) error {
	return r.on2(l, a, b, func(a, b nameInDir) error {
		if err := r.exact(exact); err != nil {
			return err
		}
		return do(a, b)
	})
}

// on2 is on for two paths.
func (r *Root) on2(l Label, a, b string, do func(a, b nameInDir) error) error {
	if err := Valid(a); err != nil {
		return err
	}
	if err := r.beforeOp(l, b); err != nil {
		return err
	}
	pa, err := r.place(a)
	if err != nil {
		return err
	}
	defer pa.close()
	pb, err := r.place(b)
	if err != nil {
		return err
	}
	defer pb.close()
	defer r.dirs.drop(a)
	defer r.dirs.drop(b)
	defer r.unsynced.add(a, b)
	defer r.spelled.noteRenamed(a, b)
	return do(pa, pb)
}
