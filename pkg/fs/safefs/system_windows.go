package safefs

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

const (
	// HasSyncFS reports whether SyncFS works on this system. Here only an administrator can flush a volume.
	HasSyncFS = false
	// HandlesBlock reports whether an open file can make another program's save fail, so that none should be kept open.
	HandlesBlock = true
)

var systemLimits = Limits{NoModes: true, NoSymlinks: true, NoOwners: true, NoXattrs: !hasXattrs, TimeStep: timeStep}

// CheckName returns a *NameError if this system refuses a path element on every file system.
func CheckName(name string) error { return CheckWindowsName(name) }

func closeFD(fd int) error { return translate(windows.CloseHandle(windows.Handle(fd))) }

func dupFD(fd int) (int, error) {
	var h windows.Handle
	self := windows.CurrentProcess()
	err := windows.DuplicateHandle(self, windows.Handle(fd), self, &h, 0, false, windows.DUPLICATE_SAME_ACCESS)
	return int(h), translate(err)
}

func writeFD(fd int, data []byte) (int, error) {
	var n uint32
	err := windows.WriteFile(windows.Handle(fd), data[:min(len(data), maxTransfer)], &n, nil)
	return int(n), translate(err)
}

// maxTransfer is the most bytes that one system call reads or writes.
const maxTransfer = 1 << 30

// setBlocking has nothing to do: ntOpen makes every handle synchronous.
func setBlocking(int) error { return nil }

// set changes a class of information about an open file.
func set[T any](fd int, class uint32, info *T) error {
	buf, size := (*byte)(unsafe.Pointer(info)), uint32(unsafe.Sizeof(*info))
	return translate(windows.NtSetInformationFile(windows.Handle(fd), new(windows.IO_STATUS_BLOCK), buf, size, class))
}

var changeAttributes = request{access: windows.FILE_WRITE_ATTRIBUTES}

// setBasic sets times or attributes, also if the handle was opened without the right to do so.
func setBasic(fd int, info basicInfo) error {
	if err := set(fd, windows.FileBasicInformation, &info); err != syscall.EACCES {
		return err
	}
	fd, err := openAgain(fd, changeAttributes)
	if err != nil {
		return err
	}
	defer closeFD(fd)
	return set(fd, windows.FileBasicInformation, &info)
}

// setAttributes replaces all attributes that can be set.
func setAttributes(fd int, attributes uint32) error {
	if attributes &^= windows.FILE_ATTRIBUTE_NORMAL; attributes == 0 {
		attributes = windows.FILE_ATTRIBUTE_NORMAL
	}
	return setBasic(fd, basicInfo{attributes: attributes})
}

// fchmod sets or clears the read-only attribute of a regular file, by the owner's write bit. It flushes the file first,
// because a read-only file cannot be opened for that.
func fchmod(fd int, perm uint32) error {
	t, _, err := typeOf(fd)
	readOnly := perm&0o200 == 0
	if err != nil || t.kind() != File || readOnly == (t.attributes&attrReadOnly != 0) {
		return err
	}
	if readOnly {
		if err := syncWith(fsync, fd); err != nil && !cannotOpenToSync(err) {
			return err
		}
	}
	return setAttributes(fd, t.attributes^attrReadOnly)
}

func futimens(fd int, ns int64) error {
	t, _, err := typeOf(fd)
	if err != nil {
		return err
	}
	info := basicInfo{written: fileTimeOf(ns)}
	if t.attributes&(attrReadOnly|carriedAttributes) != 0 { // Wine clears those that are not repeated
		info.attributes = t.attributes
	}
	return setBasic(fd, info)
}

func fchown(int, uint32, uint32) error { return syscall.EOPNOTSUPP }

func (nameInDir) chown(uint32, uint32) error { return syscall.EOPNOTSUPP }

func (nameInDir) symlink(string) error { return ErrNoSymlinks }

func (p nameInDir) chmod(perm uint32) error {
	return p.with(request{}, func(fd int) error { return fchmod(fd, perm) })
}

func (p nameInDir) setMTime(ns int64) error {
	return p.with(changeAttributes, func(fd int) error { return futimens(fd, ns) })
}

func (r *Root) hide(l Label, path string) error {
	return r.on(l, path, func(p nameInDir) error {
		return p.with(request{}, func(fd int) error {
			t, _, err := typeOf(fd)
			if err != nil || t.attributes&windows.FILE_ATTRIBUTE_HIDDEN != 0 {
				return err
			}
			return setAttributes(fd, t.attributes|windows.FILE_ATTRIBUTE_HIDDEN)
		})
	})
}

func (p nameInDir) mkdir(uint32) error {
	q := request{access: windows.FILE_LIST_DIRECTORY, options: windows.FILE_DIRECTORY_FILE, create: true}
	return p.with(q, func(int) error { return nil })
}

func (p nameInDir) unlink() error { return p.remove(false) }

func (p nameInDir) rmdir() error { return p.remove(true) }

// remove removes an empty directory, or with dir false anything else, such as a junction.
func (p nameInDir) remove(dir bool) error {
	return whileInUse(p.name, func() error {
		fd, err := p.handle(request{access: windows.DELETE})
		if err != nil {
			return err
		}
		defer closeFD(fd)
		t, _, err := typeOf(fd)
		switch isDir := t.kind() == Dir; {
		case err != nil:
			return err
		case isDir && !dir:
			return syscall.EISDIR
		case !isDir && dir:
			return syscall.ENOTDIR
		}
		if err := deleteAtOnce(fd); !unsupported(err) && err != errInUse {
			return err
		}
		return deleteOnClose(fd, t.attributes)
	})
}

// deleteAtOnce removes the name when fd is closed, whoever else has the file open. It needs NTFS and Windows 10 1809.
func deleteAtOnce(fd int) error {
	flags := uint32(windows.FILE_DISPOSITION_DELETE | windows.FILE_DISPOSITION_POSIX_SEMANTICS |
		windows.FILE_DISPOSITION_IGNORE_READONLY_ATTRIBUTE)
	return set(fd, windows.FileDispositionInformationEx, &flags)
}

// deleteOnClose removes the name when the last handle is closed. The read-only attribute forbids that, and is cleared
// for the moment: the file may have other names.
func deleteOnClose(fd int, attributes uint32) error {
	if attributes&attrReadOnly != 0 {
		writable, err := openAgain(fd, changeAttributes)
		if err != nil {
			return err
		}
		defer closeFD(writable)
		if err := setAttributes(writable, attributes&^attrReadOnly); err != nil {
			return err
		}
		defer setAttributes(writable, attributes)
	}
	remove := true
	return set(fd, windows.FileDispositionInformation, &remove)
}
