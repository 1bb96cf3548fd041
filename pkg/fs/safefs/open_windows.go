package safefs

import (
	"fmt"
	"strings"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"

	"resonate/pkg/fs/winfs"
)

// Flags of an opener, besides those of os.OpenFile.
const (
	oDirectory = 1 << (24 + iota)
	oMetadata  // the content is not needed, so no program's share mode can forbid opening
	oNoWait    // fail at once if the file is in use

	oNoFollow = 0 // no link is ever followed
	oNoBlock  = 0 // there are no pipes in a directory

	dirFlags = oDirectory | oMetadata
)

// A request holds the arguments of NtCreateFile.
type request struct {
	access  uint32
	deny    uint32 // the share modes that other handles must do without
	options uint32
	create  bool
}

// ntOpen opens one name in the directory fd. With an empty name it opens the file or directory fd once more.
func ntOpen(fd int, name string, q request) (int, error) {
	objectName, err := windows.NewNTUnicodeString(name)
	if err != nil {
		return -1, err
	}
	object := windows.OBJECT_ATTRIBUTES{
		RootDirectory: windows.Handle(fd), ObjectName: objectName, Attributes: windows.OBJ_CASE_INSENSITIVE,
	}
	object.Length = uint32(unsafe.Sizeof(object))
	disposition := uint32(windows.FILE_OPEN)
	if q.create {
		disposition = windows.FILE_CREATE
	}
	var h windows.Handle
	err = windows.NtCreateFile(&h, q.access|windows.FILE_READ_ATTRIBUTES|windows.SYNCHRONIZE, &object,
		new(windows.IO_STATUS_BLOCK), nil, windows.FILE_ATTRIBUTE_NORMAL, winfs.ShareAll&^q.deny, disposition,
		q.options|windows.FILE_SYNCHRONOUS_IO_NONALERT, 0, 0)
	switch {
	case err == nil, err == windows.STATUS_OPLOCK_BREAK_IN_PROGRESS:
		return int(h), nil
	case err == windows.STATUS_DELETE_PENDING && q.create: // the name is free once a program closes the deleted file
		return -1, errInUse
	}
	return -1, translate(err)
}

// openAgain opens an open file or directory with other rights.
func openAgain(fd int, q request) (int, error) {
	q.options |= windows.FILE_OPEN_REPARSE_POINT
	return ntOpen(fd, "", q)
}

// handle opens or creates the name itself, even if it is a link. Every access to a name goes through it.
func (p nameInDir) handle(q request) (int, error) {
	if p.name == "." {
		return ntOpen(p.fd, "", q)
	}
	if reason := whyRefused(p.name); reason != "" {
		return -1, &NameError{Name: p.name, Reason: reason, lookedUp: !q.create}
	}
	if !q.create && mayBeShortName(p.name) {
		found, err := p.spelling()
		if err != nil {
			return -1, err
		}
		if !strings.EqualFold(found, p.name) {
			return -1, &NameError{Name: p.name, Reason: fmt.Sprintf("it is the short name of %q", found), lookedUp: true}
		}
	}
	q.options |= windows.FILE_OPEN_REPARSE_POINT
	return ntOpen(p.fd, p.name, q)
}

// await is handle, but waits while the file is in use.
func (p nameInDir) await(q request) (fd int, err error) {
	err = whileInUse(p.name, func() error {
		fd, err = p.handle(q)
		return err
	})
	return fd, err
}

// with calls do with a handle from await.
func (p nameInDir) with(q request, do func(fd int) error) error {
	fd, err := p.await(q)
	if err != nil {
		return err
	}
	defer closeFD(fd)
	return do(fd)
}

// openBeneath is the opener that walks the path element by element, so its length is not limited.
func openBeneath(root int, path string, flags int, _ uint32) (int, error) {
	for at := (nameInDir{fd: root}); ; {
		how, more := flags, false
		if at.name, path, more = strings.Cut(path, "/"); more {
			how = dirFlags
		}
		fd, err := at.open(how)
		at.close()
		if err != nil || !more {
			return fd, err
		}
		at = nameInDir{fd: fd, owned: true}
	}
}

// requestFor translates the flags of an opener.
func requestFor(flags int) request {
	switch {
	case flags&dirFlags == dirFlags:
		return request{access: windows.FILE_TRAVERSE, options: windows.FILE_DIRECTORY_FILE}
	case flags&oDirectory != 0:
		return request{access: windows.FILE_TRAVERSE | windows.FILE_LIST_DIRECTORY, options: windows.FILE_DIRECTORY_FILE}
	case flags&oMetadata != 0:
		return request{}
	}
	q := request{access: windows.FILE_GENERIC_READ, options: windows.FILE_NON_DIRECTORY_FILE}
	if flags&syscall.O_RDWR != 0 {
		q.access |= windows.FILE_GENERIC_WRITE
	}
	if q.create = flags&syscall.O_CREAT != 0; !q.create {
		q.options |= windows.FILE_OPEN_NO_RECALL
	}
	return q
}

// open is an opener for one element.
func (p nameInDir) open(flags int) (int, error) {
	q, open := requestFor(flags), p.await
	if flags&oNoWait != 0 {
		open = p.handle
	}
	fd, err := open(q)
	switch {
	case err == syscall.EISDIR && q.create:
		return -1, syscall.EEXIST
	case err == syscall.ENOTDIR || err == syscall.EISDIR:
		return -1, p.wrongKind(err)
	case err != nil || q.create || p.name == ".":
		return fd, err
	}
	t, _, err := typeOf(fd)
	switch {
	case err != nil:
	case t.kind() == Symlink:
		err = ErrOutside
	case q.access == 0:
		return fd, nil
	case t.kind() == Other:
		err = ErrNotRegular
	case t.cloudOnly():
		err = ErrCloudOnly
	case t.isReparsePoint():
		defer closeFD(fd)
		return openThroughFilter(fd, q)
	default:
		return fd, nil
	}
	closeFD(fd)
	return -1, err
}

// wrongKind explains why a name could not be opened as a directory, or as a file.
func (p nameInDir) wrongKind(err error) error {
	if info, e := p.lstat(); e == nil && info.Kind == Symlink {
		return ErrOutside
	}
	if err == syscall.EISDIR {
		return ErrNotRegular
	}
	return err
}

// openThroughFilter opens a reparse point that is no link as programs do. Without its driver, a deduplicated file would
// read as zeros, and a directory of OneDrive might look empty.
func openThroughFilter(point int, q request) (int, error) {
	want, err := fstat(point)
	if err != nil {
		return -1, err
	}
	fd, err := ntOpen(point, "", q)
	if err != nil {
		return -1, err
	}
	got, err := fstat(fd)
	if err == nil && !sameFile(got, want) { // it has just become a link
		err = ErrOutside
	}
	if err != nil {
		closeFD(fd)
		return -1, err
	}
	return fd, nil
}

// openPath opens a path of the process.
func openPath(path string, access uint32) (int, error) {
	h, err := winfs.Open(path, access, windows.OPEN_EXISTING, 0)
	return int(h), translate(err)
}

// openTop opens the directory of a Root.
func openTop(path string) (int, error) {
	fd, err := openPath(path, windows.FILE_TRAVERSE|windows.FILE_READ_ATTRIBUTES)
	if err != nil {
		return -1, err
	}
	t, _, err := typeOf(fd)
	if err == nil && t.attributes&attrDirectory == 0 {
		err = syscall.ENOTDIR
	}
	if err != nil {
		closeFD(fd)
		return -1, err
	}
	return fd, nil
}
