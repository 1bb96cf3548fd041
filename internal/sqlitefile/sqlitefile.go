// Package sqlitefile knows the files that SQLite keeps beside a database. SQLite applies them to whatever file
// has the database's name, so they must stay with the content that they were written for.
package sqlitefile

import (
	"io"
	"strings"
)

// IsDatabase reports whether a file begins like an SQLite database.
func IsDatabase[F io.ReadCloser](open func(path string) (F, error), path string) bool {
	file, err := open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	const magic = "SQLite format 3\x00"
	head, _ := io.ReadAll(io.LimitReader(file, int64(len(magic))))
	return string(head) == magic
}

const (
	journalSuffix = "-journal"
	logSuffix     = "-wal"
	indexSuffix   = "-shm"
)

// HasDatabaseSize reports whether a file consists of whole pages. It is a guess, for a file that cannot be read.
func HasDatabaseSize(bytes int64) bool {
	const smallestPage = 512
	return bytes > 0 && bytes%smallestPage == 0
}

// Journals returns the paths of a database's rollback journal and write-ahead log.
func Journals(database string) []string {
	return []string{database + journalSuffix, database + logSuffix}
}

// IsJournal reports whether a name is that of a rollback journal or a write-ahead log.
func IsJournal(name string) bool { return DatabaseOf(name) != name }

// DatabaseOf returns the path of the database that a rollback journal or a write-ahead log is for. It returns any other
// path unchanged.
func DatabaseOf(path string) string {
	if database, ok := strings.CutSuffix(path, journalSuffix); ok {
		return database
	}
	return strings.TrimSuffix(path, logSuffix)
}

// IsSharedMemory reports whether a name is that of the file that all connections in WAL mode map.
func IsSharedMemory(name string) bool { return strings.HasSuffix(name, indexSuffix) }

// Companions returns the paths of all files that may belong to a database.
func Companions(database string) []string {
	return append(Journals(database), database+indexSuffix)
}
