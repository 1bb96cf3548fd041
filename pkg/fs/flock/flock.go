// Package flock takes exclusive locks on files and directories. A lock excludes other processes, and other opens in
// this one. It ends when its file is closed or the process exits, and never blocks reading or writing.
package flock

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"
)

// ErrLocked means that somebody else holds the lock.
var ErrLocked = errors.New("another process has it locked")

// Try locks f until it is closed, or returns ErrLocked at once.
func Try(f *os.File) error {
	raw, err := f.SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { err = try(fd) }); closed != nil {
		return closed
	}
	return err
}

const (
	maxWait      = 10 * time.Second // bounds the wait for another process, which may be suspended
	pollInterval = 5 * time.Millisecond
)

// Dir locks a directory until the result is closed, and waits up to 10 seconds for that. It serializes processes that
// replace files in the directory: a lock on such a file would stay with the old version.
func Dir(dir string) (io.Closer, error) {
	f, err := openDir(dir)
	if err != nil {
		return nil, err
	}
	for end := time.Now().Add(maxWait); ; time.Sleep(pollInterval) {
		err := Try(f)
		if err == nil {
			return f, nil
		}
		if !errors.Is(err, ErrLocked) || time.Now().After(end) {
			f.Close()
			return nil, fmt.Errorf("lock %s: %w", dir, err)
		}
	}
}
