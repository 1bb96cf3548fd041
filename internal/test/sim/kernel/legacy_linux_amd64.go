package kernel

import "golang.org/x/sys/unix"

// legacyServices are the calls that only older architectures have. Go makes hardly any of them.
func legacyServices() map[uintptr]service {
	first, second := operand{none, 0}, operand{none, 1}
	return map[uintptr]service{
		unix.SYS_STAT:         offer("stat", Looks, byPath, onPath(0, fstat)),
		unix.SYS_LSTAT:        offer("lstat", Looks, byPath, onPath(unix.AT_SYMLINK_NOFOLLOW, fstat)),
		unix.SYS_OPEN:         guard("open", first),
		unix.SYS_CREAT:        guard("creat", first),
		unix.SYS_ACCESS:       guard("access", first),
		unix.SYS_MKDIR:        guard("mkdir", first),
		unix.SYS_MKNOD:        guard("mknod", first),
		unix.SYS_RMDIR:        guard("rmdir", first),
		unix.SYS_UNLINK:       guard("unlink", first),
		unix.SYS_RENAME:       guard("rename", first, second),
		unix.SYS_LINK:         guard("link", first, second),
		unix.SYS_SYMLINK:      guard("symlink", second),
		unix.SYS_READLINK:     guard("readlink", first),
		unix.SYS_CHMOD:        guard("chmod", first),
		unix.SYS_CHOWN:        guard("chown", first),
		unix.SYS_LCHOWN:       guard("lchown", first),
		unix.SYS_UTIME:        guard("utime", first),
		unix.SYS_UTIMES:       guard("utimes", first),
		unix.SYS_FUTIMESAT:    guard("futimesat", byBoth...),
		unix.SYS_INOTIFY_INIT: guard("inotify_init"),
	}
}
