package service

import (
	"fmt"
	"io"
	"os"
	"path/filepath"

	"resonate/pkg/fs/durable"
	"resonate/pkg/fs/private"
)

// LogSize is the size above which OpenLog rotates a log.
const LogSize = 1 << 20

// OpenLog opens a log for appending. It first renames a large one to PATH.old.
func OpenLog(path string) (log *os.File, isNew bool, err error) {
	st, missing := os.Stat(path)
	if missing != nil {
		err = private.MkdirAll(filepath.Dir(path))
	} else if st.Size() > LogSize {
		_ = os.Rename(path, path+".old") // on Windows a viewer may prevent it; the log then grows until the next try
	}
	if err == nil {
		log, err = durable.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	}
	if err != nil {
		return nil, false, fmt.Errorf("open the log: %w", err)
	}
	return log, missing != nil, nil
}

// TrimLog rotates a log that other programs keep open for appending. They would follow a rename, so it copies the end
// of a large log to PATH.old, and empties the log. What they print in between is lost.
func TrimLog(path string) {
	log, err := durable.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return // there is none, or the next call tries again
	}
	defer log.Close()
	if size, _ := log.Seek(0, io.SeekEnd); size > LogSize {
		end := make([]byte, LogSize)
		n, _ := log.ReadAt(end, size-LogSize)
		_ = log.Truncate(0) // first, since the disk may be full
		_ = os.WriteFile(path+".old", end[:n], 0o600)
	}
}

// A logWriter appends to the log at a path, and rotates it. It drops what it cannot write, so that a full disk does not
// stop the program that logs.
type logWriter string

func (path logWriter) Write(p []byte) (int, error) {
	if log, _, err := OpenLog(string(path)); err == nil {
		_, _ = log.Write(p)
		log.Close()
	}
	return len(p), nil
}
