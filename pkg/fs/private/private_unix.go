//go:build unix

package private

import (
	"io/fs"
	"os"
	"syscall"
)

func mkdirAll(dir string) error { return os.MkdirAll(dir, 0o700) }

func mkdir(dir string) error { return os.Mkdir(dir, 0o700) }

func widen(dir string, mode fs.FileMode) error { return os.Chmod(dir, mode) }

func create(path string) (*os.File, error) {
	return os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

func ensure(_ string, mode, forbidden fs.FileMode) error {
	if mode&forbidden != 0 {
		return ErrMode
	}
	return nil
}

func ownerTrusted(_ string, info fs.FileInfo) bool {
	sys, ok := info.Sys().(*syscall.Stat_t)
	return !ok || sys.Uid == 0 || int(sys.Uid) == os.Geteuid()
}

func userID(info fs.FileInfo) int {
	if sys, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(sys.Uid)
	}
	return -1
}
