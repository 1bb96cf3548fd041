package fusefs

import (
	"context"
	"os"
)

// RemoteFiles is the part of a Folder for remote files: files that are in the synced tree, but are not downloaded.
type RemoteFiles interface {
	// RemoteAt describes a file that is not downloaded. It returns nil for any other path.
	RemoteAt(path string) *RemoteFile
	// RemoteIn returns the names of remote files in a directory.
	RemoteIn(dir string) []string
	// State returns where the content of a path is: "here", "elsewhere" or "pinned".
	State(path string) string
	// Used is called when a program opens a file, downloaded or not.
	Used(path string)
	// Fetch returns when the file is on disk, or nothing is at the path any more.
	Fetch(ctx context.Context, path string) error
	// FetchAhead begins to fetch a file for reading, and returns it before it is complete. It returns nil if the file
	// is on disk, or no longer exists.
	FetchAhead(ctx context.Context, path string) (PartialFile, error)
	// EmptyRemote replaces a remote file by an empty one on disk. It may do nothing, and the caller then fetches it.
	EmptyRemote(path string) error
	// RemoveRemote deletes a remote file.
	RemoveRemote(path string) error
	// RemoteBelow reports whether any remote file is in a directory, or below.
	RemoteBelow(dir string) bool
	// Move renames a remote file, or a directory with remote files in it, or replaces a remote file. A failure leaves
	// both names as they were. The error errors.ErrUnsupported asks the caller to download the source first.
	Move(ctx context.Context, from, to string) error
	// Exchange is like Move, but swaps two paths. via is an unused name that it may use temporarily.
	Exchange(ctx context.Context, a, b, via string) error
	// SetRemoteAttrs sets the permission bits and the mtime, where they are not nil. It reports whether it could.
	SetRemoteAttrs(path string, mode *uint32, mtime *int64) bool
	// TruncateRemote replaces a remote file by its first size bytes on disk. It calls ready before it changes the disk.
	// It may do nothing, and the caller then fetches the file.
	TruncateRemote(ctx context.Context, path string, size int64, ready func() error) error
	// WouldIgnore reports whether a synced path at or below from would be ignored after a rename.
	WouldIgnore(from, to string) bool
}

// A RemoteFile is what is known of a file that is not on disk.
type RemoteFile struct {
	Mode, UID, GID uint32
	Size           int64
	MTime          int64 // nanoseconds since 1970
	Xattrs         map[string][]byte
}

// A PartialFile is a file that is read while it is being fetched.
type PartialFile interface {
	// File returns the partial file, open for reading until Close. Once complete, it is the file on disk. It is nil if
	// nothing is stored, as when the file is larger than the cache.
	File() *os.File
	// Size returns the size of the complete file.
	Size() int64
	// Await returns when size bytes at offset have arrived. It fails if ctx ends, or if they can no longer arrive.
	Await(ctx context.Context, offset, size int64) error
	// ReadAt reads from peers a part that Await reports as not coming. It returns fewer bytes than p has only at the
	// end of the file, or with an error.
	ReadAt(ctx context.Context, p []byte, off int64) (int, error)
	// Over reports whether the download has ended.
	Over() bool
	Close()
}
