package safefs

import (
	"errors"
	"io/fs"
	"syscall"

	"golang.org/x/sys/windows"

	"resonate/pkg/fs/winfs"
)

// errInUse is ErrInUse, and the error of Windows that it stands for.
var errInUse error = &kindError{ErrInUse.Error(), []error{ErrInUse, windows.ERROR_SHARING_VIOLATION}}

// unixErrors translates the errors of Windows. It lists a status where the error code for it says less.
var unixErrors = map[error]error{
	windows.STATUS_OBJECT_NAME_NOT_FOUND: syscall.ENOENT,
	windows.STATUS_OBJECT_PATH_NOT_FOUND: syscall.ENOENT,
	windows.STATUS_NO_SUCH_FILE:          syscall.ENOENT,
	windows.STATUS_DELETE_PENDING:        syscall.ENOENT,
	windows.STATUS_FILE_DELETED:          syscall.ENOENT,
	windows.STATUS_FILE_IS_A_DIRECTORY:   syscall.EISDIR,
	windows.STATUS_NO_MORE_FILES:         syscall.ENOENT,
	windows.STATUS_CANNOT_DELETE:         errInUse, // it is mapped, or runs

	windows.ERROR_PATH_NOT_FOUND:        syscall.ENOENT,
	windows.ERROR_DIRECTORY:             syscall.ENOTDIR,
	windows.ERROR_ALREADY_EXISTS:        syscall.EEXIST,
	windows.ERROR_FILE_EXISTS:           syscall.EEXIST,
	windows.ERROR_DIR_NOT_EMPTY:         syscall.ENOTEMPTY,
	windows.ERROR_ACCESS_DENIED:         syscall.EACCES,
	windows.ERROR_NOT_SAME_DEVICE:       syscall.EXDEV,
	windows.ERROR_DISK_FULL:             syscall.ENOSPC,
	windows.ERROR_HANDLE_DISK_FULL:      syscall.ENOSPC,
	windows.ERROR_DISK_QUOTA_EXCEEDED:   syscall.EDQUOT,
	windows.ERROR_WRITE_PROTECT:         syscall.EROFS,
	windows.ERROR_INVALID_NAME:          syscall.EILSEQ,
	windows.ERROR_FILENAME_EXCED_RANGE:  syscall.ENAMETOOLONG,
	windows.ERROR_TOO_MANY_LINKS:        syscall.EMLINK,
	windows.ERROR_INVALID_PARAMETER:     syscall.EINVAL,
	windows.ERROR_INVALID_FUNCTION:      syscall.EOPNOTSUPP,
	windows.ERROR_NOT_SUPPORTED:         syscall.EOPNOTSUPP,
	windows.ERROR_CALL_NOT_IMPLEMENTED:  syscall.EOPNOTSUPP,
	windows.ERROR_SHARING_VIOLATION:     errInUse,
	windows.ERROR_LOCK_VIOLATION:        errInUse,
	windows.ERROR_USER_MAPPED_FILE:      errInUse,
	windows.ERROR_CANT_RESOLVE_FILENAME: syscall.ELOOP,
}

// translate returns the error that Unix has for the result of a system call, which may be nil.
func translate(err error) error {
	if known, ok := unixErrors[err]; ok {
		return known
	}
	// Go takes a lost server or drive for a missing file. Keep such a status, or files would count as deleted.
	if status, ok := err.(windows.NTStatus); ok && !errors.Is(status.Errno(), fs.ErrNotExist) {
		return translate(status.Errno())
	}
	return err
}

// whileInUse repeats do for a while, if it fails because a program has the named file open.
func whileInUse(name string, do func() error) error { return winfs.Retry(name, winfs.InUse, do) }
