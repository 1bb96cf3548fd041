//go:build linux && (amd64 || arm64)

package kernel

import (
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// A service describes how the kernel handles one system call.
type service struct {
	name     string
	kind     Kind
	operands []operand                        // the files that it acts on; if none, the kernel handles every call
	do       func(*Kernel, args) (int, errno) // nil: not simulated, and must not reach a real disk either
	releases bool                             // it releases a resource, which a killed process may do
}

// An operand identifies the arguments that name a file: a descriptor, a path, both, or an address in a memory map.
type operand struct{ fd, path int }

const none = -1

var (
	byFD      = []operand{{0, none}}
	byPath    = []operand{{none, 0}}
	byBoth    = []operand{{0, 1}}
	byTwo     = []operand{{0, 1}, {2, 3}}
	byAddress = []operand{{none, none}}
)

// services is indexed by system call number.
var services [512]service

func init() {
	for _, table := range []map[uintptr]service{nameServices(), fileServices(), attributeServices(), otherServices()} {
		for trap, s := range table {
			services[trap] = s
		}
	}
	for trap, s := range legacyServices() {
		services[trap] = s
	}
	services[unix.SYS_CLOSE].releases = true
	services[unix.SYS_MUNMAP].releases = true
}

func offer(name string, kind Kind, operands []operand, do func(*Kernel, args) (int, errno)) service {
	return service{name: name, kind: kind, operands: operands, do: do}
}

// guard describes a call that takes paths and is not simulated.
func guard(name string, operands ...operand) service { return service{name: name, operands: operands} }

func refuse(name string, operands []operand, err errno) service {
	return offer(name, Looks, operands, func(*Kernel, args) (int, errno) { return 0, err })
}

func nameServices() map[uintptr]service {
	return map[uintptr]service{
		unix.SYS_OPENAT:     offer("openat", Looks, byBoth, (*Kernel).openat),
		unix.SYS_OPENAT2:    offer("openat2", Looks, byBoth, (*Kernel).openat2),
		unix.SYS_MKDIRAT:    offer("mkdirat", Changes, byBoth, (*Kernel).mkdirat),
		unix.SYS_MKNODAT:    offer("mknodat", Changes, byBoth, (*Kernel).mknodat),
		unix.SYS_SYMLINKAT:  offer("symlinkat", Changes, []operand{{1, 2}}, (*Kernel).symlinkat),
		unix.SYS_LINKAT:     offer("linkat", Changes, byTwo, (*Kernel).linkat),
		unix.SYS_UNLINKAT:   offer("unlinkat", Changes, byBoth, (*Kernel).unlinkat),
		unix.SYS_RENAMEAT:   offer("renameat", Changes, byTwo, (*Kernel).renameat),
		unix.SYS_RENAMEAT2:  offer("renameat2", Changes, byTwo, (*Kernel).renameat2),
		unix.SYS_READLINKAT: offer("readlinkat", Looks, byBoth, (*Kernel).readlinkat),
		unix.SYS_GETDENTS64: offer("getdents64", Looks, byFD, onFile((*file).getdents)),
	}
}

func fileServices() map[uintptr]service {
	return map[uintptr]service{
		unix.SYS_CLOSE:           offer("close", Looks, byFD, (*Kernel).close),
		unix.SYS_DUP:             offer("dup", Looks, byFD, (*Kernel).dup),
		unix.SYS_FCNTL:           offer("fcntl", Looks, byFD, (*Kernel).fcntl),
		unix.SYS_FLOCK:           offer("flock", Looks, byFD, onFile((*file).flock)),
		unix.SYS_READ:            offer("read", Looks, byFD, (*Kernel).read),
		unix.SYS_PREAD64:         offer("pread64", Looks, byFD, onFile((*file).pread)),
		unix.SYS_WRITE:           offer("write", Writes, byFD, onFile((*file).write)),
		unix.SYS_PWRITE64:        offer("pwrite64", Writes, byFD, onFile((*file).pwrite)),
		unix.SYS_LSEEK:           offer("lseek", Looks, byFD, onFile((*file).lseek)),
		unix.SYS_FTRUNCATE:       offer("ftruncate", Writes, byFD, onFile((*file).ftruncate)),
		unix.SYS_TRUNCATE:        offer("truncate", Writes, byPath, onPath(0, truncate)),
		unix.SYS_FALLOCATE:       offer("fallocate", Writes, byFD, onFile((*file).fallocate)),
		unix.SYS_COPY_FILE_RANGE: offer("copy_file_range", Writes, []operand{{0, none}, {2, none}}, (*Kernel).copyRange),
		unix.SYS_FADVISE64:       offer("fadvise64", Looks, byFD, onFile((*file).fadvise)),
		unix.SYS_FSYNC:           offer("fsync", Syncs, byFD, onFile((*file).fsync)),
		unix.SYS_FDATASYNC:       offer("fdatasync", Syncs, byFD, onFile((*file).fsync)),
		unix.SYS_SYNCFS:          offer("syncfs", Syncs, byFD, onFile((*file).syncfs)),
		unix.SYS_MMAP:            offer("mmap", Looks, []operand{{4, none}}, (*Kernel).mmap),
		unix.SYS_MUNMAP:          offer("munmap", Looks, byAddress, (*Kernel).munmap),
		unix.SYS_MADVISE:         refuse("madvise", byAddress, 0), // advice may be ignored
	}
}

func attributeServices() map[uintptr]service {
	const nofollow = unix.AT_SYMLINK_NOFOLLOW
	return map[uintptr]service{
		unix.SYS_FSTAT:        offer("fstat", Looks, byFD, onHandle(fstat)),
		unix.SYS_NEWFSTATAT:   offer("newfstatat", Looks, byBoth, at(3, fstatat)),
		unix.SYS_STATX:        offer("statx", Looks, byBoth, at(2, statx)),
		unix.SYS_STATFS:       offer("statfs", Looks, byPath, onPath(0, statfs)),
		unix.SYS_FSTATFS:      offer("fstatfs", Looks, byFD, onHandle(statfs)),
		unix.SYS_FACCESSAT:    offer("faccessat", Looks, byBoth, at(none, access)),
		unix.SYS_FACCESSAT2:   offer("faccessat2", Looks, byBoth, at(3, access)),
		unix.SYS_FCHMOD:       offer("fchmod", Changes, byFD, onLink(fchmod)),
		unix.SYS_FCHMODAT:     offer("fchmodat", Changes, byBoth, at(none, fchmodat)),
		unix.SYS_FCHMODAT2:    offer("fchmodat2", Changes, byBoth, at(3, fchmodat)),
		unix.SYS_FCHOWN:       offer("fchown", Changes, byFD, onLink(fchown)),
		unix.SYS_FCHOWNAT:     offer("fchownat", Changes, byBoth, at(4, fchownat)),
		unix.SYS_UTIMENSAT:    offer("utimensat", Changes, byBoth, (*Kernel).utimensat),
		unix.SYS_GETXATTR:     offer("getxattr", Looks, byPath, onPath(0, getxattr)),
		unix.SYS_LGETXATTR:    offer("lgetxattr", Looks, byPath, onPath(nofollow, getxattr)),
		unix.SYS_FGETXATTR:    offer("fgetxattr", Looks, byFD, onLink(getxattr)),
		unix.SYS_LISTXATTR:    offer("listxattr", Looks, byPath, onPath(0, listxattr)),
		unix.SYS_LLISTXATTR:   offer("llistxattr", Looks, byPath, onPath(nofollow, listxattr)),
		unix.SYS_FLISTXATTR:   offer("flistxattr", Looks, byFD, onLink(listxattr)),
		unix.SYS_SETXATTR:     offer("setxattr", Changes, byPath, onPath(0, setxattr)),
		unix.SYS_LSETXATTR:    offer("lsetxattr", Changes, byPath, onPath(nofollow, setxattr)),
		unix.SYS_FSETXATTR:    offer("fsetxattr", Changes, byFD, onLink(setxattr)),
		unix.SYS_REMOVEXATTR:  offer("removexattr", Changes, byPath, onPath(0, removexattr)),
		unix.SYS_LREMOVEXATTR: offer("lremovexattr", Changes, byPath, onPath(nofollow, removexattr)),
		unix.SYS_FREMOVEXATTR: offer("fremovexattr", Changes, byFD, onLink(removexattr)),
	}
}

func otherServices() map[uintptr]service {
	return map[uintptr]service{
		unix.SYS_INOTIFY_INIT1:     offer("inotify_init1", Looks, nil, (*Kernel).inotifyInit),
		unix.SYS_INOTIFY_ADD_WATCH: offer("inotify_add_watch", Looks, []operand{{0, none}, {none, 1}}, (*Kernel).addWatch),
		unix.SYS_INOTIFY_RM_WATCH:  offer("inotify_rm_watch", Looks, byFD, (*Kernel).removeWatch),

		unix.SYS_UNAME: offer("uname", Looks, nil, (*Kernel).uname),

		unix.SYS_IOCTL:           refuse("ioctl", byFD, unix.ENOTTY),
		unix.SYS_SENDFILE:        refuse("sendfile", []operand{{1, none}, {0, none}}, unix.EINVAL),
		unix.SYS_SPLICE:          refuse("splice", []operand{{0, none}, {2, none}}, unix.EINVAL),
		unix.SYS_EPOLL_CTL:       refuse("epoll_ctl", []operand{{2, none}}, unix.EPERM),
		unix.SYS_FANOTIFY_INIT:   refuse("fanotify_init", nil, unix.ENOSYS),
		unix.SYS_SYNC_FILE_RANGE: refuse("sync_file_range", nil, unix.ENOSYS),
		unix.SYS_IOPRIO_GET:      refuse("ioprio_get", nil, unix.ENOSYS),
		unix.SYS_IOPRIO_SET:      refuse("ioprio_set", nil, unix.ENOSYS),

		unix.SYS_SYNC:              guard("sync"),
		unix.SYS_CHDIR:             guard("chdir", byPath...),
		unix.SYS_CHROOT:            guard("chroot", byPath...),
		unix.SYS_EXECVE:            guard("execve", byPath...),
		unix.SYS_MOUNT:             guard("mount", operand{none, 1}),
		unix.SYS_UMOUNT2:           guard("umount2", byPath...),
		unix.SYS_NAME_TO_HANDLE_AT: guard("name_to_handle_at", byBoth...),
		unix.SYS_MREMAP:            guard("mremap", byAddress...),
		unix.SYS_MPROTECT:          guard("mprotect", byAddress...),
		unix.SYS_MSYNC:             guard("msync", byAddress...),
	}
}

// concerns reports whether a call involves something simulated.
func (s *service) concerns(k *Kernel, a args) bool {
	return s.operands == nil || slices.ContainsFunc(s.operands, func(o operand) bool {
		if o.fd == none && o.path == none {
			return k.isMapped(a[0])
		}
		if o.path != none {
			if path := text(a[o.path]); strings.HasPrefix(path, "/") {
				return isOurPath(path)
			}
		}
		return o.fd != none && isOurFD(a[o.fd])
	})
}

// isOurFD reports whether an argument is a simulated descriptor. No Go address is in that range.
func isOurFD(arg uintptr) bool { return FirstFD <= arg && arg < 2*FirstFD }

// isOurPath reports whether the kernel handles an absolute path. It hides the real /proc and /sys, since they describe
// the real machine and its processes.
func isOurPath(path string) bool {
	first, _, _ := strings.Cut(path[1:], "/")
	return first == Top[1:] || first == "proc" || first == "sys"
}

func (s *service) describe(k *Kernel, trap uintptr, a args) Call {
	c := Call{Name: s.name, Kind: s.kind, kernel: k}
	if len(s.operands) > 0 {
		last := s.operands[len(s.operands)-1]
		if last.fd != none {
			c.fd = a.int(last.fd)
		}
		if last.path != none {
			c.path = text(a[last.path])
		}
	}
	const changing = unix.O_CREAT | unix.O_TRUNC
	if trap == unix.SYS_OPENAT && a[2]&changing != 0 ||
		trap == unix.SYS_OPENAT2 && pointer[unix.OpenHow](a[2]).Flags&changing != 0 {
		c.Kind = Changes
	}
	return c
}

// onFile handles a call whose first argument is a descriptor that was opened without O_PATH.
func onFile(do func(*file, args) (int, errno)) func(*Kernel, args) (int, errno) {
	return func(k *Kernel, a args) (int, errno) {
		f, err := k.opened(a.int(0))
		if err != 0 {
			return 0, err
		}
		return do(f, a)
	}
}

// onLink is like onFile, for a call that can also name its file by a path.
func onLink(do func(*link, args) (int, errno)) func(*Kernel, args) (int, errno) {
	return onFile(func(f *file, a args) (int, errno) { return do(f.link, a) })
}

// onHandle is like onLink, for a call that accepts an O_PATH descriptor.
func onHandle(do func(*link, args) (int, errno)) func(*Kernel, args) (int, errno) {
	return func(k *Kernel, a args) (int, errno) {
		l, err := k.find(a.int(0), "", unix.AT_EMPTY_PATH)
		if err != 0 {
			return 0, err
		}
		return do(l, a)
	}
}

// onPath handles a call whose first argument is a path.
func onPath(flags int, do func(*link, args) (int, errno)) func(*Kernel, args) (int, errno) {
	return func(k *Kernel, a args) (int, errno) {
		l, err := k.find(unix.AT_FDCWD, text(a[0]), flags)
		if err != 0 {
			return 0, err
		}
		return do(l, a)
	}
}

// at handles a call whose first arguments are a directory and a path. flagsAt is the index of its AT_ flags.
func at(flagsAt int, do func(*link, args) (int, errno)) func(*Kernel, args) (int, errno) {
	return func(k *Kernel, a args) (int, errno) {
		flags := 0
		if flagsAt != none {
			flags = a.int(flagsAt)
		}
		l, err := k.find(a.int(0), text(a[1]), flags)
		if err != 0 {
			return 0, err
		}
		return do(l, a)
	}
}
