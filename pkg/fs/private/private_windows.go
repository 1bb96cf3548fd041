package private

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"

	"resonate/pkg/fs/durable"
	"resonate/pkg/sys/errkind"
)

var user = sync.OnceValues(func() (*windows.SID, error) {
	u, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, fmt.Errorf("find the current user: %w", err)
	}
	return u.User.Sid, nil
})

const shareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE

// The flags of an ACL's entry: files and directories that are created in a directory inherit it.
const (
	forFile = ""
	forDir  = "OICI"
)

// userAlone returns an ACL that gives the user all access, and inherits nothing.
func userAlone(flags string) (*windows.SecurityAttributes, error) {
	sid, err := user()
	if err != nil {
		return nil, err
	}
	a := new(windows.SecurityAttributes)
	a.Length = uint32(unsafe.Sizeof(*a))
	a.SecurityDescriptor, err = windows.SecurityDescriptorFromString(fmt.Sprintf("D:P(A;%s;FA;;;%s)", flags, sid))
	return a, err
}

// maxShortPath is the length from which Windows needs a prefix to accept the path of a directory.
const maxShortPath = 248

// long returns a name for path that Windows accepts at any length.
func long(path string) string {
	abs, err := filepath.Abs(path)
	if err != nil || len(abs) < maxShortPath || strings.HasPrefix(abs, `\\?\`) {
		return path
	}
	if share, ok := strings.CutPrefix(abs, `\\`); ok {
		return `\\?\UNC\` + share
	}
	return `\\?\` + abs
}

// withACL calls do with the name of path, and an ACL for the user alone. The state of a carried folder gets none,
// because the same person is another user on the next machine.
func withACL(op, path, flags string, do func(*uint16, *windows.SecurityAttributes) error) error {
	acl, err := userAlone(flags)
	if err != nil {
		return err
	}
	if durable.IsCarried(path) {
		acl = nil
	}
	name, err := windows.UTF16PtrFromString(long(path))
	if err == nil {
		err = do(name, acl)
	}
	if err != nil {
		return &fs.PathError{Op: op, Path: path, Err: err}
	}
	return nil
}

func mkdirAll(dir string) error {
	isDir := func() bool {
		info, err := os.Stat(dir)
		return err == nil && info.IsDir()
	}
	if isDir() {
		return nil
	}
	if parent := filepath.Dir(filepath.Clean(dir)); parent != filepath.Clean(dir) {
		if err := mkdirAll(parent); err != nil {
			return err
		}
	}
	if err := mkdir(dir); err != nil && !isDir() {
		return err
	}
	return nil
}

func mkdir(dir string) error { return withACL("mkdir", dir, forDir, windows.CreateDirectory) }

func widen(dir string, _ fs.FileMode) error {
	sd, err := windows.SecurityDescriptorFromString("D:")
	if err != nil {
		return err
	}
	empty, _, err := sd.DACL()
	if err != nil {
		return err
	}
	const what = windows.DACL_SECURITY_INFORMATION | windows.UNPROTECTED_DACL_SECURITY_INFORMATION
	return windows.SetNamedSecurityInfo(long(dir), windows.SE_FILE_OBJECT, what, nil, nil, empty, nil)
}

func create(path string) (f *os.File, err error) {
	err = withACL("create", path, forFile, func(name *uint16, acl *windows.SecurityAttributes) error {
		h, err := windows.CreateFile(name, windows.GENERIC_WRITE, shareAll, acl, windows.CREATE_NEW, windows.FILE_ATTRIBUTE_NORMAL, 0)
		if err == nil {
			f = os.NewFile(uintptr(h), path)
		}
		return err
	})
	return f, err
}

// ensure sets the ACL. It does not read it, because Wine reports another one than was set.
func ensure(path string, _, _ fs.FileMode) error {
	err := withACL("restrict", path, forFile, func(name *uint16, acl *windows.SecurityAttributes) error {
		if acl == nil {
			return nil
		}
		h, err := windows.CreateFile(name, windows.READ_CONTROL|windows.WRITE_DAC, shareAll, nil, windows.OPEN_EXISTING, 0, 0)
		if err != nil {
			return err
		}
		defer windows.CloseHandle(h)
		const what = windows.DACL_SECURITY_INFORMATION | windows.PROTECTED_DACL_SECURITY_INFORMATION
		return windows.SetKernelObjectSecurity(h, what, acl.SecurityDescriptor)
	})
	if err != nil {
		return fmt.Errorf("%w: keep the file on an NTFS drive, and make yourself its owner", err)
	}
	return nil
}

func ownerTrusted(path string, _ fs.FileInfo) bool {
	sd, err := windows.GetNamedSecurityInfo(long(path), windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION)
	if err != nil {
		return errkind.Is(err, syscall.EOPNOTSUPP) // the file system has no owners
	}
	owner, _, err := sd.Owner()
	self, unknown := user()
	if err != nil || unknown != nil || owner == nil {
		return false
	}
	return owner.Equals(self) || owner.IsWellKnown(windows.WinBuiltinAdministratorsSid) || owner.IsWellKnown(windows.WinLocalSystemSid)
}

func userID(fs.FileInfo) int { return -1 }
