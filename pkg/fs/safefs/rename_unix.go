//go:build unix

package safefs

import (
	"crypto/rand"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"
)

func (r *Root) move(_ Label, from, to nameInDir) error {
	err := renameNoReplace(from, to)
	if unsupported(err) {
		if err = r.moveByLink(from, to); err == nil {
			reportComplete(to)
		}
	}
	return err
}

func (r *Root) moveNoReplace(from, to nameInDir) error {
	if err := renameNoReplace(from, to); !unsupported(err) {
		return err
	}
	return r.moveByLink(from, to)
}

func (r *Root) exchange(_ Label, a, b nameInDir, _ func(Info) bool) error {
	var err error = unix.ENOSYS
	if !r.noExchange {
		err = renameExchange(a, b)
	}
	if unsupported(err) {
		if err = r.exchangeByMoves(a, b); err == nil {
			reportComplete(b)
		}
	}
	return err
}

// ProbeExchange exchanges two new files, a and b, and removes them. Unless they have changed places, Exchange is
// emulated from then on: on FAT32, macOS reports success for a plain rename. No other call may be under way.
func (r *Root) ProbeExchange(l Label, a, b string) error {
	r.noExchange = true
	for size, path := range [...]string{a, b} {
		f, err := r.Create(l, path, 0o600)
		if err != nil {
			return err
		}
		defer func() { _ = r.Remove(l, path) }() // else it is gone, or is left as by a crash
		// Sizes tell the two apart: an inode number may belong to the name, and data needs free space.
		if err := errors.Join(f.Truncate(int64(size)), f.Close()); err != nil {
			return err
		}
	}
	err := r.on2(l, a, b, renameExchange)
	atA, errA := r.Lstat(a)
	atB, errB := r.Lstat(b)
	r.noExchange = errors.Join(err, errA, errB) != nil || atA.Size != 1 || atB.Size != 0
	return nil
}

// moveByLink emulates a rename that does not replace its target.
//
// A hard link claims the new name, and fails if that exists. The old name is then moved aside rather than removed: if a
// program has just put another file there, that is detected and the file is put back. Directories, and files on file
// systems without hard links that can be recognized, are moved by moveChecked.
func (r *Root) moveByLink(from, to nameInDir) error {
	info, err := from.lstat()
	if err != nil {
		return err
	}
	if info.Kind == Dir || r.numbersNames(from, info) {
		return moveChecked(from, to)
	}
	switch err := unix.Linkat(from.fd, from.name, to.fd, to.name, 0); {
	case lacksOperation(err), err == unix.EMLINK:
		return moveChecked(from, to)
	case err != nil:
		return err
	}
	moved, err := to.lstat()
	if err != nil {
		return err
	}
	hold := nameInDir{fd: from.fd, name: holdPrefix + rand.Text()}
	switch err := unix.Renameat(from.fd, from.name, hold.fd, hold.name); err {
	case nil:
	case unix.ENOENT: // the old name was just removed by somebody else; the move is complete
		return nil
	default: // as in a read-only directory; the new name would make the caller's next attempt fail
		if now, e := to.lstat(); e == nil && now.Inode == moved.Inode && now.Links > 1 {
			_ = unix.Unlinkat(to.fd, to.name, 0) // the first error matters more
		}
		return err
	}
	held, err := hold.lstat()
	if err != nil {
		return err
	}
	if held.Inode != moved.Inode || held.Device != moved.Device {
		if err := unix.Linkat(hold.fd, hold.name, from.fd, from.name, 0); err != nil {
			return fmt.Errorf("put back %q, which is now named %q: %w", from.name, hold.name, err)
		}
	}
	defer to.refresh() // FUSE has cached it with two links
	return unix.Unlinkat(hold.fd, hold.name, 0)
}

// reportComplete raises the event that a writer has closed the file at p, if that is a regular one. A new link only
// raises that of a creation, after which programs such as MiniDLNA wait for the close. It changes nothing.
func reportComplete(p nameInDir) {
	if info, err := p.lstat(); err != nil || info.Kind != File {
		return
	}
	if fd, err := unix.Openat(p.fd, p.name, unix.O_WRONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|unix.O_CLOEXEC, 0); err == nil {
		_ = unix.Close(fd) // nothing was written
	}
}

// numbersNames reports whether the file system shows two hard links as different files, as sshfs does. It tries that
// once for each device, with the file at p, which info describes. If the try proves nothing, it reports false.
func (r *Root) numbersNames(p nameInDir, info Info) bool {
	if known, ok := r.inodePerName.Load(info.Device); ok {
		return known.(bool)
	}
	link := nameInDir{fd: p.fd, name: holdPrefix + rand.Text()}
	if unix.Linkat(p.fd, p.name, link.fd, link.name, 0) != nil {
		return false
	}
	second, linkErr := link.lstat()
	first, err := p.lstat()
	_ = unix.Unlinkat(link.fd, link.name, 0)                       // else it is left as by a crash
	if linkErr != nil || err != nil || first.Inode != info.Inode { // a program has just replaced the file
		return false
	}
	differ := r.seen(first).Inode != r.seen(second).Inode
	r.inodePerName.Store(info.Device, differ)
	return differ
}

// moveChecked renames after checking that the new name is free. That is safe for a directory, since rename(2) replaces
// at most an empty directory. A file created between the check and the rename is lost.
func moveChecked(from, to nameInDir) error {
	switch _, err := to.lstat(); err {
	case nil:
		return unix.EEXIST
	case unix.ENOENT:
		return unix.Renameat(from.fd, from.name, to.fd, to.name)
	default:
		return err
	}
}

// exchangeByMoves swaps a and b in three moves, none of which replaces anything. For an instant b is absent, and its
// file has a temporary name beside a. After a crash it may keep that name, and a's file may already be at b.
func (r *Root) exchangeByMoves(a, b nameInDir) error {
	if _, err := a.lstat(); err != nil {
		return err
	}
	hold := nameInDir{fd: a.fd, name: holdPrefix + rand.Text()}
	if err := unix.Renameat(b.fd, b.name, hold.fd, hold.name); err != nil {
		return err
	}
	if err := r.moveNoReplace(a, b); err != nil {
		return errors.Join(err, r.moveHeld(hold, b))
	}
	return r.moveHeld(hold, a)
}

// moveHeld moves a file from its temporary name to its final one.
func (r *Root) moveHeld(hold, to nameInDir) error {
	if err := r.moveNoReplace(hold, to); err != nil {
		return fmt.Errorf("name %q, which is now named %q: %w", to.name, hold.name, err)
	}
	return nil
}
