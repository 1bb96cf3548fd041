// Package backend defines where a store keeps its objects: the four calls that a backend has, its errors, and its
// address. It also has the backend for a directory, whose rules the one for SFTP shares. A backend knows nothing of
// what is in an object.
package backend

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// KeyName is the object that every store has. A directory without it is not a store, but for example the mount point
// of a disk that is unplugged.
const KeyName = "key"

// MaxListing is the most objects in a listing. In full packs, that is 16 TiB.
const MaxListing = 1 << 21

const maxName = 200 // bytes

// A Backend stores objects by name. It is safe for concurrent use.
type Backend interface {
	// Put stores an object atomically and durably. It may be repeated after an error. It does not keep data.
	Put(ctx context.Context, name string, data []byte) error
	// Get returns an object. It fails with ErrMissing if there is none, and with ErrTooLarge if it has more than limit
	// bytes.
	Get(ctx context.Context, name string, limit int64) ([]byte, error)
	// List returns all objects below dir, at any depth, sorted by name. "" is the whole store. It leaves out the names
	// that Put refuses.
	List(ctx context.Context, dir string) ([]Object, error)
	// Delete removes an object. It is no error if there is none.
	Delete(ctx context.Context, name string) error
	// Close ends the backend's connections. No call may be running.
	Close() error
}

// An Object is an item of a listing.
type Object struct {
	Name string // from the top of the store
	Size int64
}

// ValidName reports whether an object can have this name: elements of lower-case letters, digits, dots and dashes,
// joined by slashes. No element begins or ends with a dot. FAT and every S3 service keep such a name as it is.
func ValidName(name string) bool {
	for element := range strings.SplitSeq(name, "/") {
		if element == "" || element[0] == '.' || strings.HasSuffix(element, ".") {
			return false
		}
	}
	return len(name) <= maxName && strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789.-/") == ""
}

// CheckName returns an error unless the name is valid.
func CheckName(name string) error {
	if !ValidName(name) {
		return fmt.Errorf("%q is not a valid name for an object of a store", name)
	}
	return nil
}

// Prefix returns how the names below dir begin.
func Prefix(dir string) (string, error) {
	if dir == "" {
		return "", nil
	}
	dir = strings.TrimSuffix(dir, "/")
	return dir + "/", CheckName(dir)
}

// Sort sorts a listing by name.
func Sort(objects []Object) {
	slices.SortFunc(objects, func(a, b Object) int { return strings.Compare(a.Name, b.Name) })
}
