//go:build unix

package replica

import (
	"os"
	"syscall"
	"testing"
)

func mkfifo(_ testing.TB, path string) error { return syscall.Mkfifo(path, 0o600) }

func inodeIn(_ testing.TB, info os.FileInfo) uint64 { return uint64(info.Sys().(*syscall.Stat_t).Ino) }

// asUser returns the attributes of a process that runs with an ID as its user and group.
func asUser(_ testing.TB, id uint32) *syscall.SysProcAttr {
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
