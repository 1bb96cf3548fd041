package fusefs

import (
	"context"
	"os"
)

// A Far is a Folder some of whose files are on other machines alone, until a program reads them. Its methods may be
// called by any goroutine, at any time.
type Far interface {
	// FarAt tells of a file that is not in the store; nil: it is there, or nothing is.
	FarAt(path string) *FarFile
	// FarIn returns the names of such files in a directory.
	FarIn(dir string) []string
	// State tells where the content of a path is, in a word: "here", "elsewhere" or "pinned".
	State(path string) string
	// Used is told when a program opens a file, wherever it is.
	Used(path string)
	// Fetch returns when the file is in the store, or nothing is at the path any more.
	Fetch(ctx context.Context, path string) error
	// FetchAhead begins to fetch a file that is to be read, and returns it before all of it is there; nil: it is in the
	// store, or nothing is at the path any more.
	FetchAhead(ctx context.Context, path string) (Coming, error)
	// EmptyFar puts an empty file into the store where such a file is. It may leave that to who fetches it.
	EmptyFar(path string) error
	// RemoveFar deletes such a file.
	RemoveFar(path string) error
	// FarBelow tells whether any such file lies in a directory, or below.
	FarBelow(dir string) bool
	// Move renames such a file, or a directory with such files in it. Nothing stands where it goes.
	Move(ctx context.Context, from, to string) error
}

// An Ignorer is a Far that has ignore rules.
type Ignorer interface {
	// WouldIgnore reports whether a synced path at or below from would be ignored after a rename.
	WouldIgnore(from, to string) bool
}

// A Replacer is a Far that can rename onto a name that is taken. A failure leaves both names as they were. The error
// errors.ErrUnsupported asks for what is renamed to be downloaded first.
type Replacer interface {
	// MoveOver is Move for a target that exists. It may also be the target alone that is not downloaded.
	MoveOver(ctx context.Context, from, to string) error
	// Exchange swaps two paths. via is a free name that it may use meanwhile.
	Exchange(ctx context.Context, a, b, via string) error
}

// A Setter is a Far that can change the metadata of a file without downloading it.
type Setter interface {
	// SetFar sets the permission bits and the mtime, where they are not nil. It reports whether it could.
	SetFar(path string, mode *uint32, mtime *int64) bool
}

// A Cache is a View that hides downloads and evictions from programs. Its methods never call the folder.
type Cache interface {
	// Download is called before a file that is not downloaded is put into the store. done has to follow at once.
	Download(path string) (done func(placed bool))
	// Evict calls evict, which takes the file out of the store, unless a program needs the file. Both report whether it is
	// gone.
	Evict(path string, evict func() bool) bool
	// MovedFar is called when a file that is not downloaded has been renamed, here or by a peer.
	MovedFar(from, to string, mode uint32, size, mtime int64)
}

// A FarFile is what is known of a file that is not in the store.
type FarFile struct {
	Mode, UID, GID uint32
	Size           int64
	MTime          int64 // nanoseconds since 1970
	Xattrs         map[string][]byte
}

// A Coming is a file that is read while it is being fetched.
type Coming interface {
	// File is what is there of it, open for reading until Close. Once all is there, it is the store's.
	File() *os.File
	// Size is what it has in the end.
	Size() int64
	// Await returns when so many bytes from an offset on are there. The error is that of ctx, or tells that they do not
	// come any more.
	Await(ctx context.Context, offset, size int64) error
	// Over tells whether it is not being fetched any more.
	Over() bool
	Close()
}

// A Stream is a Coming that can read from peers the parts that Await reports as not coming. Its File is nil if none of
// it is stored, as when it is larger than the cache.
type Stream interface {
	// ReadAt returns fewer bytes than p has only at the end of the file, or with an error.
	ReadAt(ctx context.Context, p []byte, off int64) (int, error)
}
