// Package atime finds out from the access time of a file whether any program has read it. It works on the usual local
// file systems of Linux, unless they are mounted with noatime. Reads through package safefs leave no trace.
package atime

// Times are those of a file, in nanoseconds since 1970.
type Times struct {
	Access, Modify int64

	// These tell the file from another of the same name. Birth is 0 if the file system does not record it.
	Inode uint64
	Birth int64
}
