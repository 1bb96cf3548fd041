//go:build !portable

package safefs

import (
	"bytes"
	"encoding/binary"
	"os"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"resonate/pkg/sys/kernel"
)

const dirFlags = unix.O_PATH | unix.O_DIRECTORY

// openTries limits the retries of openat2 after EAGAIN. That means either a lost race with a rename, which is
// transient, or another process's write lease on the file, which may last.
const openTries = 16

// pathMax is PATH_MAX. The kernel accepts only shorter paths.
const pathMax = 4096

// openBeneath is the opener that uses openat2(2), if the kernel has it. It opens a path of pathMax or more in pieces,
// each relative to the last.
func openBeneath(root int, path string, flags int, perm uint32) (int, error) {
	if !kernel.HasOpenat2() {
		return walkBeneath(root, path, flags, perm)
	}
	if len(path) < pathMax {
		return openat2(root, path, flags, perm)
	}
	for dir := root; ; {
		piece := len(path)
		how, mode := flags, perm
		if piece >= pathMax {
			piece = strings.LastIndexByte(path[:pathMax], '/') // always found: no element is this long
			how, mode = dirFlags, 0
		}
		fd, err := openat2(dir, path[:piece], how, mode)
		if dir != root {
			unix.Close(dir)
		}
		if err != nil || piece == len(path) {
			return fd, err
		}
		dir, path = fd, path[piece+1:]
	}
}

func openat2(root int, path string, flags int, perm uint32) (int, error) {
	if flags&unix.O_PATH == 0 {
		flags |= unix.O_LARGEFILE
	}
	how := unix.OpenHow{
		Flags:   uint64(flags | unix.O_CLOEXEC),
		Mode:    uint64(perm),
		Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_MAGICLINKS,
	}
	for try := 0; ; try++ {
		fd, err := unix.Openat2(root, path, &how)
		switch err {
		case nil:
			return fd, nil
		case unix.ELOOP, unix.EXDEV:
			return -1, ErrOutside
		case unix.EINTR:
			continue
		case unix.EAGAIN:
			if try < openTries {
				continue
			}
		}
		return -1, err
	}
}

// dirents are buffers for getdents64(2).
var dirents = sync.Pool{New: func() any { return new([32 << 10]byte) }}

// readEntries lists an open directory, and closes it.
func readEntries(fd int) ([]Entry, error) {
	defer unix.Close(fd)
	buf := dirents.Get().(*[32 << 10]byte)
	defer dirents.Put(buf)
	var entries []Entry
	for {
		n, err := retryEINTRInt(func() (int, error) { return unix.Getdents(fd, buf[:]) })
		if err != nil {
			return nil, err
		}
		if n == 0 {
			return entries, nil
		}
		entries = appendEntries(entries, buf[:n])
	}
}

// appendEntries reads the struct linux_dirent64 of getdents64(2): inode 8 bytes, offset 8, length of the record 2, kind
// 1, name.
func appendEntries(entries []Entry, b []byte) []Entry {
	const nameAt = 19
	for len(b) > nameAt {
		record := b[:binary.NativeEndian.Uint16(b[16:])]
		b = b[len(record):]
		name, _, _ := bytes.Cut(record[nameAt:], []byte{0})
		if s := string(name); s != "." && s != ".." {
			entries = append(entries, Entry{Name: s, Kind: kindOfDirent(record[18])})
		}
	}
	return entries
}

func kindOfDirent(t byte) Kind {
	if t == unix.DT_UNKNOWN {
		return 0
	}
	return kindOf(uint32(t) << 12) // DT_ values are the S_IF values shifted right
}

func renameNoReplace(from, to nameInDir) error {
	return kernel.Renameat2(from.fd, from.name, to.fd, to.name, unix.RENAME_NOREPLACE)
}

// renameExchange names b, the user's file, first. The kernel reports a rename from the first name to the second, and
// then one back. So programs that watch b hear last that it has arrived, and not that it has gone.
func renameExchange(a, b nameInDir) error {
	return kernel.Renameat2(b.fd, b.name, a.fd, a.name, unix.RENAME_EXCHANGE)
}

func (p nameInDir) unlink() error { return unix.Unlinkat(p.fd, p.name, 0) }

// chmod uses fchmodat2(2), from Linux 6.6. If that is unavailable (EOPNOTSUPP from x/sys, EPERM from some container
// filters), it falls back to chmodByProc, which returns the same error if the error was genuine.
func (p nameInDir) chmod(perm uint32) error {
	err := retryEINTR(func() error { return unix.Fchmodat(p.fd, p.name, perm, unix.AT_SYMLINK_NOFOLLOW) })
	if err != unix.EOPNOTSUPP && err != unix.EPERM {
		return err
	}
	if byProc := p.chmodByProc(perm); byProc != unix.ENOENT { // ENOENT means that /proc is not mounted
		return byProc
	}
	return err
}

// chmodByProc opens the inode, checks that it is not a link, and changes it through /proc/self/fd.
func (p nameInDir) chmodByProc(perm uint32) error {
	fd, err := retryEINTRInt(func() (int, error) {
		return unix.Openat(p.fd, p.name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	})
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	info, err := fstat(fd)
	if err != nil {
		return err
	}
	if info.Kind == Symlink {
		return unix.EOPNOTSUPP
	}
	return retryEINTR(func() error { return unix.Chmod("/proc/self/fd/"+strconv.Itoa(fd), perm) })
}

// BusyWriting reports whether any process has the regular file at path open for writing. It takes a read lease
// (F_SETLEASE of fcntl(2)) and releases it at once. Where a lease cannot tell, a file counts as open while it is
// locked. An error means that the check was impossible: the file does not exist, or it is not locked and is another
// user's (EACCES) or on a file system without usable leases (see TryLeases). Other systems than Linux have only locks.
func (r *Root) BusyWriting(path string) (_ bool, err error) {
	defer wrapError(&err, "lease", path)
	if err := Valid(path); err != nil {
		return false, err
	}
	fd, err := r.openUnknown(r.fd, path, unix.O_RDONLY)
	if err != nil {
		return false, err
	}
	defer unix.Close(fd)
	return r.openForWriting(fd)
}

func (r *Root) openForWriting(fd int) (bool, error) {
	err := lease(fd, unix.F_RDLCK)
	switch {
	case err == nil:
		return false, lease(fd, unix.F_UNLCK)
	case r.showsUse(fd, err):
		return true, nil
	}
	return false, err
}

// showsUse reports whether a program has a file open, for which a lease was refused with err.
func (r *Root) showsUse(fd int, err error) bool {
	return err == unix.EAGAIN && !r.noLeases || isLocked(fd)
}

// getLock also finds the locks of this process.
const getLock = unix.F_OFD_GETLK

// Writers is BusyWritingTo, and also reports whether the answer is certain.
func (r *Root) Writers(f *Reader) (busy, certain bool) {
	busy, err := r.openForWriting(f.fd)
	return busy && err == nil, err == nil
}

func lease(fd, kind int) error {
	return retryEINTR(func() error {
		_, err := unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, kind)
		return err
	})
}

func freeBytes(st *unix.Statfs_t) uint64 { return st.Bavail * blockSize(st) }

// blockSize returns the unit of the block counts in st, which may differ from the file system's block size.
func blockSize(st *unix.Statfs_t) uint64 {
	if st.Frsize != 0 {
		return uint64(st.Frsize)
	}
	return uint64(st.Bsize)
}

// StartWriting starts writeback of a file's dirty pages, without waiting. It is only a hint.
func StartWriting(f *os.File) {
	if conn, err := f.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) { _ = unix.SyncFileRange(int(fd), 0, 0, unix.SYNC_FILE_RANGE_WRITE) })
	}
}
