// Package private keeps files and directories from the machine's other users: by their mode on Unix, and by an access
// control list (ACL) on Windows, where modes mean nothing.
package private

import (
	"errors"
	"io/fs"
	"os"
)

// What other users must not be able to do with a file, for Ensure.
const (
	NoAccess fs.FileMode = 0o077
	NoWrite  fs.FileMode = 0o022
)

// ErrMode means that the mode of a file gives other users too much.
var ErrMode = errors.New("its mode gives other users access")

// MkdirAll creates a directory and its missing parents for this user alone, and leaves existing ones as they are. On
// Windows, what is created in them later is private too.
func MkdirAll(dir string) error { return mkdirAll(dir) }

// Mkdir is MkdirAll for one directory. It fails if that exists.
func Mkdir(dir string) error { return mkdir(dir) }

// Widen gives a private directory a mode. On Windows, it inherits the ACL of its parent instead.
func Widen(dir string, mode fs.FileMode) error { return widen(dir, mode) }

// Create creates a new file for this user alone, and opens it for writing. It fails if the file exists.
func Create(path string) (*os.File, error) { return create(path) }

// Ensure returns nil if other users lack the forbidden access to an existing file that has the given mode. Unix checks
// the mode, and returns ErrMode. Windows sets the file's ACL instead, and fails if the user may not do that.
func Ensure(path string, mode, forbidden fs.FileMode) error { return ensure(path, mode, forbidden) }

// OwnerTrusted reports whether a file belongs to this user or to the administrator. Its owner can always change it.
func OwnerTrusted(path string, info fs.FileInfo) bool { return ownerTrusted(path, info) }
