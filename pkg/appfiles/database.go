package appfiles

import (
	"encoding/binary"
	"io"
	"strings"
)

// SQLite applies a journal to whatever file has the database's name, so it must stay with the content that it was
// written for.

const (
	journalSuffix = "-journal"
	logSuffix     = "-wal"
	sharedSuffix  = "-shm"
)

const magic = "SQLite format 3\x00"

// A Header is the start of a file.
type Header [19]byte

// IsDatabase reports whether the file is an SQLite database.
func (h Header) IsDatabase() bool { return h.begins(magic) }

// UsesLog reports whether the file is a database in WAL mode.
func (h Header) UsesLog() bool {
	const versionAt, wal = 18, 2
	return h.IsDatabase() && h[versionAt] == wal
}

// IsDatabase returns a test for whether a file has the header of a database. One that cannot be read has none.
func IsDatabase[F io.ReadCloser](open func(path string) (F, error)) func(path string) bool {
	return func(path string) bool {
		h, n := readHeader(open, path)
		return n >= len(magic) && h.IsDatabase()
	}
}

// NamesSharedMemory reports whether a path has the name of a database's shared memory.
func NamesSharedMemory(path string) bool {
	_, role := splitSuffix(path)
	return role == Other
}

// IsSharedMemory reports whether a file is the shared memory of a database, which SQLite rebuilds from the log. The
// name is not enough: the file or its database must have the right header.
func IsSharedMemory[F io.ReadCloser](open func(path string) (F, error), path string) bool {
	database, role := splitSuffix(path)
	if role != Other {
		return false
	}
	const version = 3007000
	h, _ := readHeader(open, path)
	return binary.NativeEndian.Uint32(h[:]) == version || IsDatabase(open)(database)
}

// readHeader returns the start of a file, and how much of it could be read.
func readHeader[F io.ReadCloser](open func(path string) (F, error), path string) (h Header, n int) {
	file, err := open(path)
	if err != nil {
		return h, 0
	}
	defer file.Close()
	n, _ = io.ReadFull(file, h[:])
	return h, n
}

// IsDatabaseSize reports whether a database can have that size, which is a whole number of pages.
func IsDatabaseSize(size int64) bool {
	const smallestPage = 512
	return size > 0 && size%smallestPage == 0
}

// IsSharedMemorySize reports whether shared memory can have that size, which is a whole number of regions.
func IsSharedMemorySize(size int64) bool {
	const region = 32 << 10
	return size > 0 && size%region == 0
}

// ByName takes every file for a database. It is for rules that have no content to look at, and that do no harm to a
// file which only has the name of a journal.
func ByName(string) bool { return true }

// Named returns the unit that a path belongs to by its name. An unrelated file is a unit by itself.
func Named(path string) Unit {
	u, _ := Of(path, ByName)
	return u
}

// Journals returns the paths of a database's rollback journal and write-ahead log.
func Journals(database string) []string {
	return []string{database + journalSuffix, database + logSuffix}
}

// Log returns the path of a database's write-ahead log.
func Log(database string) string { return database + logSuffix }

// DatabaseOfLog is the inverse of Log. ok is false if path does not have the name of a log.
func DatabaseOfLog(path string) (database string, ok bool) {
	database, ok = strings.CutSuffix(path, logSuffix)
	return database, ok && database != "" && !strings.HasSuffix(database, "/")
}

// SharedMemory returns the path of the file that all connections to a database in WAL mode map.
func SharedMemory(database string) string { return database + sharedSuffix }

// Companions returns the paths of the files that SQLite may keep beside a database.
func Companions(database string) []string { return append(Journals(database), SharedMemory(database)) }

// DatabaseFiles returns the path of a database, followed by those of its companions.
func DatabaseFiles(database string) []string {
	return append([]string{database}, Companions(database)...)
}

// splitSuffix returns the database that a path would belong to, and the role that it would have.
func splitSuffix(path string) (database string, role Role) {
	at := strings.LastIndexByte(path, '-')
	if at <= 0 || path[at-1] == '/' {
		return path, Data
	}
	switch path[at:] {
	case journalSuffix, logSuffix:
		return path[:at], Journal
	case sharedSuffix:
		return path[:at], Other
	}
	return path, Data
}
