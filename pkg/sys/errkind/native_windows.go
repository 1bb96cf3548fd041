package errkind

import (
	"syscall"

	"golang.org/x/sys/windows"
)

// native lists what Windows returns where Unix returns the key. Package syscall already defines ENOENT as
// ERROR_FILE_NOT_FOUND, and ENOTDIR as ERROR_PATH_NOT_FOUND.
var native = map[syscall.Errno][]syscall.Errno{
	syscall.EACCES:        {windows.ERROR_ACCESS_DENIED, windows.WSAEACCES},
	syscall.EADDRINUSE:    {windows.WSAEADDRINUSE, windows.WSAEACCES}, // the second: the port is exclusive or reserved
	syscall.EADDRNOTAVAIL: {windows.WSAEADDRNOTAVAIL},
	syscall.EBUSY:         {windows.ERROR_SHARING_VIOLATION, windows.ERROR_LOCK_VIOLATION, windows.ERROR_USER_MAPPED_FILE},
	syscall.ECONNREFUSED:  {windows.WSAECONNREFUSED, windows.ERROR_CONNECTION_REFUSED},
	syscall.ECONNRESET:    {windows.WSAECONNRESET, windows.WSAECONNABORTED, windows.ERROR_NETNAME_DELETED},
	syscall.EDQUOT:        {windows.ERROR_DISK_QUOTA_EXCEEDED},
	syscall.EEXIST:        {windows.ERROR_FILE_EXISTS, windows.ERROR_ALREADY_EXISTS},
	syscall.EFBIG:         {windows.ERROR_FILE_TOO_LARGE},
	syscall.EHOSTUNREACH:  {windows.WSAEHOSTUNREACH, windows.ERROR_HOST_UNREACHABLE},
	syscall.EILSEQ:        {windows.ERROR_INVALID_NAME},
	syscall.EINVAL:        {windows.ERROR_INVALID_PARAMETER, windows.ERROR_NOT_A_REPARSE_POINT},
	syscall.EIO:           {windows.ERROR_CRC, windows.ERROR_IO_DEVICE},
	syscall.ELOOP:         {windows.ERROR_CANT_RESOLVE_FILENAME},
	syscall.EMFILE:        {windows.ERROR_TOO_MANY_OPEN_FILES, windows.WSAEMFILE},
	syscall.ENAMETOOLONG:  {windows.ERROR_FILENAME_EXCED_RANGE},
	syscall.ENETUNREACH:   {windows.WSAENETUNREACH, windows.ERROR_NETWORK_UNREACHABLE},
	syscall.ENOENT:        {windows.ERROR_PATH_NOT_FOUND},
	syscall.ENOSPC:        {windows.ERROR_DISK_FULL, windows.ERROR_HANDLE_DISK_FULL},
	syscall.ENOSYS:        {windows.ERROR_CALL_NOT_IMPLEMENTED},
	syscall.ENOTDIR:       {windows.ERROR_DIRECTORY},
	syscall.ENOTEMPTY:     {windows.ERROR_DIR_NOT_EMPTY},
	syscall.EOPNOTSUPP:    {windows.ERROR_NOT_SUPPORTED, windows.ERROR_INVALID_FUNCTION},
	syscall.EPERM:         {windows.ERROR_PRIVILEGE_NOT_HELD},
	syscall.EPIPE:         {windows.ERROR_BROKEN_PIPE, windows.ERROR_NO_DATA, windows.WSAESHUTDOWN},
	syscall.EROFS:         {windows.ERROR_WRITE_PROTECT},
	syscall.EXDEV:         {windows.ERROR_NOT_SAME_DEVICE},
}
