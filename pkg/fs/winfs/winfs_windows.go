package winfs

import (
	"errors"
	"io/fs"
	"log/slog"
	"sync/atomic"
	"syscall"

	"golang.org/x/sys/windows"
)

// ShareAll lets other programs read, write, rename and delete an open file. Package os forbids the last two.
const ShareAll = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE

// Open is CreateFile of Windows with ShareAll, for a file or a directory. Go's runtime has turned on long paths.
func Open(path string, access, disposition, flags uint32) (windows.Handle, error) {
	name, err := windows.UTF16PtrFromString(path)
	if err != nil {
		return windows.InvalidHandle, err
	}
	return windows.CreateFile(name, access, ShareAll, nil, disposition, flags|windows.FILE_FLAG_BACKUP_SEMANTICS, 0)
}

// InUse reports whether an error means that another program has a file open or locked.
func InUse(err error) bool {
	return errors.Is(err, windows.ERROR_SHARING_VIOLATION) || errors.Is(err, windows.ERROR_LOCK_VIOLATION)
}

var refusalLogged atomic.Bool

// DirFlushError returns the error of opening a directory for writing and flushing it, or nil if Windows has only
// refused that, as some file systems and servers do. The first refusal is logged.
func DirFlushError(err error) error {
	refused := InUse(err) || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) ||
		errors.Is(err, syscall.EINVAL) || errors.Is(err, windows.ERROR_INVALID_PARAMETER) ||
		errors.Is(err, windows.ERROR_INVALID_FUNCTION)
	if !refused {
		return err
	}
	if !refusalLogged.Swap(true) {
		slog.Warn("Windows refuses to flush a directory, so a power loss may undo the latest renames", "cause", err)
	}
	return nil
}
