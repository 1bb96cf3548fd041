package quorum

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// The kernel reports a failed write only once. After that, the page cache has data that the disk may lack, and later
// syncs succeed. An entry read from the cache would count as stored, yet vanish in a power cut, while the other nodes
// rely on this vote. So a log that was not closed cleanly is rewritten before it is used.

// inUse names a marker file in a log's directory. It is created before the log is opened, and removed when the log is
// closed after all writes succeeded.
const inUse = "in-use"

// beginUse marks the log in dir as in use, and rewrites it if it was not closed cleanly.
func beginUse(dir string) error {
	f, err := os.OpenFile(filepath.Join(dir, inUse), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	switch {
	case err == nil:
		return f.Close()
	case !errors.Is(err, fs.ErrExist):
		return err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range files {
		if !e.Type().IsRegular() { // snapshots count only once they are synced
			continue
		}
		if err := rewrite(filepath.Join(dir, e.Name())); err != nil {
			return fmt.Errorf("rewrite data that may not be on disk: %w", err)
		}
	}
	return nil
}

// endUse records that all writes to the log in dir are on disk.
func endUse(dir string) error { return os.Remove(filepath.Join(dir, inUse)) }

// rewrite overwrites a file in place with its own contents, and syncs it.
func rewrite(name string) error {
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	data, err := io.ReadAll(f)
	if err == nil {
		_, err = f.WriteAt(data, 0)
	}
	if err == nil {
		err = f.Sync()
	}
	return err
}
