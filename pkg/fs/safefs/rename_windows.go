package safefs

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"syscall"

	"golang.org/x/sys/windows"
)

const fileLinkInformation = 11

var toRename = request{access: windows.DELETE}

// setName renames or links an open file, by class. It never replaces another file.
func setName(fd int, class uint32, to nameInDir) error {
	if err := CheckName(to.name); err != nil {
		return err
	}
	info := struct { // FILE_RENAME_INFORMATION and FILE_LINK_INFORMATION
		replace uint32
		dir     windows.Handle
		bytes   uint32
		name    [maxElement]uint16
	}{dir: windows.Handle(to.fd)}
	name, err := windows.UTF16FromString(to.name)
	if err != nil {
		return err
	}
	info.bytes = 2 * uint32(copy(info.name[:], name[:len(name)-1]))
	return set(fd, class, &info)
}

// renameOpen renames a file that was opened with toRename. Tests replace it, because Wine renames any directory.
var renameOpen = func(fd int, to nameInDir) error { return setName(fd, windows.FileRenameInformation, to) }

// rename is renameOpen, and waits while something is open in a directory, for which Windows denies access.
func rename(fd int, to nameInDir) error {
	return whileInUse(to.name, func() error {
		err := renameOpen(fd, to)
		if err == syscall.EACCES && isOpenDir(fd) {
			return errInUse
		}
		return err
	})
}

func isOpenDir(fd int) bool {
	t, _, err := typeOf(fd)
	return err == nil && t.kind() == Dir
}

// isFree returns EEXIST if a lookup of the name finds anything. A rename would succeed if that is the file itself.
func (p nameInDir) isFree() error {
	if err := CheckName(p.name); err != nil {
		return err
	}
	_, err := p.lstat()
	if _, alias := err.(*NameError); err == nil || alias {
		return syscall.EEXIST
	}
	return ignoring(syscall.ENOENT, err)
}

func link(from, to nameInDir) error {
	if err := to.isFree(); err != nil {
		return err
	}
	return from.with(changeAttributes, func(fd int) error {
		return whileInUse(to.name, func() error { return setName(fd, fileLinkInformation, to) })
	})
}

// move renames without replacing anything.
func (*Root) move(_ Label, from, to nameInDir) error {
	if differInCase(from, to) {
		return from.with(toRename, func(fd int) error { return changeCase(fd, from, to) })
	}
	return from.with(toRename, func(fd int) error {
		if err := to.isFree(); err != nil {
			return err
		}
		return rename(fd, to)
	})
}

// differInCase reports whether to is only another spelling of the existing name from.
func differInCase(from, to nameInDir) bool {
	if from.name == to.name || !strings.EqualFold(from.name, to.name) {
		return false
	}
	a, errA := fstat(from.fd)
	b, errB := fstat(to.fd)
	found, err := to.spelling()
	return cmp.Or(errA, errB, err) == nil && sameFile(a, b) && found == from.name
}

// changeCase renames an open file to another spelling. Where that succeeds and changes nothing, as under Wine, it takes
// two renames.
func changeCase(fd int, from, to nameInDir) error {
	if err := rename(fd, to); err != nil {
		return err
	}
	if found, err := to.spelling(); err != nil || found != from.name {
		return nil
	}
	hold := holdBeside(from)
	if err := rename(fd, hold); err != nil {
		return err
	}
	if err := rename(fd, to); err != nil {
		return errors.Join(err, release(fd, hold, from))
	}
	return nil
}

func holdBeside(p nameInDir) nameInDir { return nameInDir{fd: p.fd, name: holdPrefix + rand.Text()} }

// release moves an open file from its temporary name to its final one.
func release(fd int, hold, to nameInDir) error {
	if err := rename(fd, to); err != nil {
		return fmt.Errorf("name %q, which is now named %q: %w", to.name, hold.name, err)
	}
	return nil
}

// toReplace opens a file that no program may write to, rename or delete meanwhile. That fails while one could.
var toReplace = request{access: windows.DELETE, deny: windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE}

// ProbeExchange does nothing: this system has no exchange to test.
func (r *Root) ProbeExchange(Label, string, string) error { return nil }

// exchange swaps a and b in three renames by handle, none of which replaces anything. It leaves the same states as the
// emulation on Unix: for an instant b is absent, and its file has a temporary name beside a. The fault hook runs at the
// labels l+".held" and l+".placed" between the renames.
func (r *Root) exchange(l Label, a, b nameInDir, expected func(Info) bool) error {
	ours, errA := a.lstat()
	theirs, errB := b.lstat()
	if err := cmp.Or(errA, errB); err != nil || sameFile(ours, theirs) {
		return err
	}
	if ours.Kind == File && theirs.Kind == File {
		if err := a.encryptLike(b); err != nil {
			return err
		}
	}
	return a.with(toRename, func(fresh int) error {
		return b.with(toReplace, func(old int) error {
			theirs, err := fstat(old)
			if err != nil {
				return err
			}
			if expected != nil && !expected(r.seen(theirs)) {
				return ErrOtherInode
			}
			if ours.Kind == File && theirs.Kind == File && ours.Links == 1 {
				if err := carryOver(old, fresh); err != nil {
					return err
				}
			}
			return r.swap(l, fresh, old, a, b)
		})
	})
}

// swap does the renames of exchange, and undoes them after an error. The file fresh is at a, and old at b.
func (r *Root) swap(l Label, fresh, old int, a, b nameInDir) error {
	hold := holdBeside(a)
	if err := rename(old, hold); err != nil {
		return err
	}
	err := r.At(l + ".held")
	if err == nil {
		err = rename(fresh, b)
	}
	if err != nil {
		return errors.Join(err, release(old, hold, b))
	}
	if err := r.At(l + ".placed"); err != nil {
		return errors.Join(err, rename(fresh, a), release(old, hold, b))
	}
	return release(old, hold, a)
}
