package beneath

import (
	"errors"
	"fmt"
	"syscall"
)

// moveEntries moves a directory that Windows refuses to rename because a program has something open in it, as Explorer
// has while it shows a subdirectory. It creates the new directory, and moves the entries one by one, each at the label
// l+".entry". If a file cannot be moved, it leaves everything as it was. An empty directory that a program holds as its
// working directory stays behind. A crash leaves each file in one of the two directories.
func (r *Root) moveEntries(l Label, from, to place) error {
	target, err := fstat(to.fd)
	if err == nil {
		err = checkMovable(from, target)
	}
	if err == nil {
		err = mkdirLike(from, to)
	}
	if err != nil {
		return err
	}
	if err := drain(from, to, func() error { return r.At(l + ".entry") }); err != nil {
		return errors.Join(err, drain(to, from, func() error { return nil }))
	}
	return nil
}

// mkdirLike creates the directory to, with the ACL and the hidden attribute of from.
func mkdirLike(from, to place) error {
	if err := to.mkdir(0); err != nil {
		return err
	}
	err := from.with(request{}, func(old int) error {
		return to.with(request{}, func(fresh int) error { return carryOver(old, fresh) })
	})
	if err != nil {
		return errors.Join(err, to.rmdir())
	}
	return nil
}

// eachEntry calls do with each name in the directory at p, until it fails.
func (p place) eachEntry(do func(place) error) error {
	dir, err := p.open(oDirectory)
	if err != nil {
		return err
	}
	defer closeFD(dir)
	listed, err := dupFD(dir)
	if err != nil {
		return err
	}
	entries, err := readEntries(listed)
	for i := 0; i < len(entries) && err == nil; i++ {
		err = do(place{fd: dir, name: entries[i].Name})
	}
	return err
}

// checkMovable returns an error if a file at or below p cannot be renamed now, or if the directory target is there.
func checkMovable(p place, target Info) error {
	info, err := p.lstat()
	switch {
	case CheckName(p.name) != nil: // it can move only with its directory
		return errInUse
	case err != nil:
		return ignoring(syscall.ENOENT, err)
	case sameFile(info, target):
		return syscall.EINVAL
	case info.Kind == Dir:
		return p.eachEntry(func(entry place) error { return checkMovable(entry, target) })
	}
	fd, err := p.handle(toRename)
	if err != nil {
		return fmt.Errorf("%q in it: %w", p.name, err)
	}
	return closeFD(fd)
}

// drain moves the entries of the directory from into the existing directory to, and removes from if it can.
func drain(from, to place, before func() error) error {
	dir, err := to.open(dirFlags)
	if err != nil {
		return err
	}
	defer closeFD(dir)
	err = from.eachEntry(func(entry place) error {
		if err := before(); err != nil {
			return err
		}
		return drainEntry(entry, place{fd: dir, name: entry.name}, before)
	})
	if err == nil {
		_ = from.rmdir() // a program may hold it, or have put a new file there
	}
	return err
}

// drainEntry moves one entry. It drains a directory that is in use, or that exists at to because a move is undone.
func drainEntry(from, to place, before func() error) error {
	info, err := from.lstat()
	if err != nil {
		return ignoring(syscall.ENOENT, err)
	}
	if info.Kind != Dir {
		return from.with(toRename, func(fd int) error { return rename(fd, to) })
	}
	if fd, err := from.handle(toRename); err == nil {
		err = renameOpen(fd, to)
		closeFD(fd)
		if err == nil {
			return nil
		}
	}
	if err := ignoring(syscall.EEXIST, mkdirLike(from, to)); err != nil {
		return err
	}
	return drain(from, to, before)
}
