package checkpoint

import (
	"bytes"
	"io"

	"resonate/pkg/fs/safefs"
)

// IsDone reports whether a database has all the pages that the commits of a log write, as after their checkpoint. It
// is false if a file cannot be read.
func IsDone(root *safefs.Root, database, log string) bool {
	logFile, err := root.OpenFile(log)
	if err != nil {
		return false
	}
	defer logFile.Close()
	file, err := root.OpenFile(database)
	if err != nil {
		return false
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(logFile, maxLog+1))
	commits, ok := ParseWAL(data)
	if err != nil || len(data) > maxLog || !ok {
		return false
	}
	found := make([]byte, commits.pageSize)
	for at, page := range commits.pages {
		if _, err := file.ReadAt(found, at); at < commits.Size && (err != nil || !bytes.Equal(found, page)) {
			return false
		}
	}
	return true
}
