//go:build unix

package replica

import (
	"os"
	"os/exec"
	"syscall"
	"testing"
)

const hasSymlinks, hasModes = true, true

func mkfifo(path string) error { return syscall.Mkfifo(path, 0o600) }

// inodeAt returns the inode number of a file.
func inodeAt(full string) (uint64, error) {
	info, err := os.Lstat(full)
	if err != nil {
		return 0, err
	}
	return uint64(info.Sys().(*syscall.Stat_t).Ino), nil
}

// copyAll copies a directory with all its metadata.
func copyAll(t testing.TB, from, to string) {
	t.Helper()
	if out, err := exec.Command("cp", "-a", from+"/.", to).CombinedOutput(); err != nil {
		skip(t, "cp -a: %v %s", err, out)
	}
}

// asUser returns the attributes of a process that runs with an ID as its user and group.
func asUser(id uint32) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: id, Gid: id}}
}

// mapFirstByte maps the first byte of a file for writing, until the test ends.
func mapFirstByte(t testing.TB, f *os.File) []byte {
	t.Helper()
	mapped, err := syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Munmap(mapped) })
	return mapped
}

// allocated returns how many bytes a file takes on disk.
func allocated(t testing.TB, full string) int64 {
	t.Helper()
	info, err := os.Stat(full)
	if err != nil {
		t.Fatal(err)
	}
	return info.Sys().(*syscall.Stat_t).Blocks * 512
}

func userRename(from, to string) error { return os.Rename(from, to) }
