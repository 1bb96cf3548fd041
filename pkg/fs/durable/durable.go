// Package durable replaces small files atomically: after a power loss, a file has either its old or its new contents.
// It also lists the numbered files of a log, and opens, renames and removes state files in spite of the virus scanners
// of Windows.
package durable

import (
	"errors"
	"io"
	"io/fs"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// ReplaceFile creates or replaces a file, with mode 0600. The file is on disk when ReplaceFile returns.
func ReplaceFile(path string, data []byte) error {
	if err := replace(path, data, true); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// ReplaceUnsynced is ReplaceFile for data that is of no use after a loss of power. It does not wait for the disk.
func ReplaceUnsynced(path string, data []byte) error { return replace(path, data, false) }

func replace(path string, data []byte, sync bool) error {
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil && sync {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = Rename(f.Name(), path)
	}
	if err != nil {
		Remove(f.Name())
	}
	return err
}

// SyncDir flushes a directory's entries to disk. If Windows refuses that, it is logged once, and is no error.
func SyncDir(dir string) error { return syncDir(dir) }

// Rename is os.Rename. On Windows it waits up to two seconds while a file is in use, and replaces a read-only file too.
func Rename(from, to string) error { return rename(from, to) }

// Remove is os.Remove. On Windows it waits up to two seconds while the file is in use.
func Remove(path string) error { return remove(path) }

// OpenFile is os.OpenFile. On Windows it waits up to two seconds while the file is in use, and the open file can be
// renamed and removed.
func OpenFile(path string, flag int, perm fs.FileMode) (*os.File, error) {
	return openFile(path, flag, perm)
}

// ReadFile is os.ReadFile, but opens the file as OpenFile does.
func ReadFile(path string) ([]byte, error) {
	f, err := OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(f)
}

// Numbered returns, in ascending order, the numbers of the regular files in dir whose names are prefix and a decimal
// number. It ignores numbers with the highest bit set, so that counting on cannot overflow.
func Numbered[N uint32 | uint64](dir, prefix string) (numbers []N, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		text, ok := strings.CutPrefix(e.Name(), prefix)
		n, err := strconv.ParseUint(text, 10, bits.Len64(uint64(^N(0)))-1)
		if ok && err == nil && strconv.FormatUint(n, 10) == text && e.Type().IsRegular() {
			numbers = append(numbers, N(n))
		}
	}
	slices.Sort(numbers)
	return numbers, err
}
