//go:build !portable

package safefs

import (
	"encoding/binary"
	"errors"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// A WriteMonitor detects writes to a file by other processes. Through fanotify(7), the kernel reports each write and
// the end of each memory map, with the process ID. It does so before anyone can see that the writer has closed the
// file.
type WriteMonitor struct{ fd int }

// localFileSystems lists the statfs(2) types of local file systems, on which every write goes through this kernel.
var localFileSystems = []uint32{
	unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC,
}

// MonitorWrites starts monitoring writes to an open file. The WriteMonitor does not keep the file from being deleted.
func MonitorWrites(file int) (*WriteMonitor, error) {
	var fs unix.Statfs_t
	if err := retryEINTR(func() error { return unix.Fstatfs(file, &fs) }); err != nil {
		return nil, err
	}
	if !slices.Contains(localFileSystems, uint32(fs.Type)) {
		return nil, errors.ErrUnsupported
	}
	fd, err := unix.FanotifyInit(unix.FAN_CLASS_NOTIF|unix.FAN_REPORT_FID|unix.FAN_CLOEXEC|unix.FAN_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	const events = unix.FAN_MODIFY | unix.FAN_CLOSE_WRITE | unix.FAN_DELETE_SELF
	if err := unix.FanotifyMark(fd, unix.FAN_MARK_ADD, events, file, ""); err != nil {
		unix.Close(fd)
		return nil, err
	}
	return &WriteMonitor{fd}, nil
}

// Others reports whether another process has written to the file since the last call, and whether the file was deleted,
// so that its inode number may have been reused. If in doubt, it reports both.
func (m *WriteMonitor) Others() (wrote, gone bool) {
	const header = 24 // struct fanotify_event_metadata
	buf := make([]byte, 4096)
	for {
		n, err := retryEINTRInt(func() (int, error) { return unix.Read(m.fd, buf) })
		if err == unix.EAGAIN {
			return wrote, gone
		}
		if err != nil || n == 0 {
			return true, true
		}
		for rest := buf[:n]; len(rest) > 0; {
			size := binary.NativeEndian.Uint32(rest)
			if size < header || int(size) > len(rest) || rest[4] != unix.FANOTIFY_METADATA_VERSION {
				return true, true
			}
			mask, pid := binary.NativeEndian.Uint64(rest[8:]), int32(binary.NativeEndian.Uint32(rest[20:]))
			gone = gone || mask&unix.FAN_DELETE_SELF != 0
			wrote = wrote || int(pid) != os.Getpid() // pid is 0 if it is unknown, or events were lost
			rest = rest[size:]
		}
	}
}

// Close stops monitoring.
func (m *WriteMonitor) Close() { unix.Close(m.fd) }

// NobodyWrites reports whether the file is certainly not open or mapped for writing anywhere. The descriptor must be
// read-only.
func NobodyWrites(file int) bool {
	return lease(file, unix.F_RDLCK) == nil && lease(file, unix.F_UNLCK) == nil
}
