//go:build unix

package flock

import (
	"os"
	"syscall"
)

func try(fd uintptr) error {
	for {
		switch err := syscall.Flock(int(fd), syscall.LOCK_EX|syscall.LOCK_NB); err {
		case syscall.EINTR:
		case syscall.EWOULDBLOCK:
			return ErrLocked
		default:
			return err
		}
	}
}

func openDir(dir string) (*os.File, error) { return os.Open(dir) }
