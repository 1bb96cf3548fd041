// Package durable replaces small files atomically: after a power loss, a file has either its old or its new contents.
// It also lists the numbered files of a log.
package durable

import (
	"errors"
	"math/bits"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// ReplaceFile creates or replaces a file, with mode 0600. The file is on disk when ReplaceFile returns.
func ReplaceFile(path string, data []byte) error {
	dir := filepath.Dir(path)
	f, err := os.CreateTemp(dir, "."+filepath.Base(path)+".*") // mode 0600
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		os.Remove(f.Name())
		return err
	}
	return SyncDir(dir)
}

// SyncDir flushes a directory's entries to disk.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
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
