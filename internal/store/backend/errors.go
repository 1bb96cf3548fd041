package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"unicode"
)

// The kinds of errors, for errors.Is.
var (
	ErrMissing  error = missing{}
	ErrTooLarge       = errors.New("the object is larger than any that resonate writes")
	ErrFull           = errors.New("the store is full: give it more space, or move the files that do not fit out of the folder; then run resonate sync")
	ErrReadOnly       = errors.New("the store is read-only: check the permissions, and that it is not write-protected")
	ErrDenied         = errors.New("the store refuses access: check the keys or the login, and their permissions")
	ErrAway           = errors.New("the store cannot be reached: check its address, and the disk or the network")

	// ErrNoStore says that the address can be reached, and has no object KeyName. It is also ErrAway.
	ErrNoStore error = noStore{}
	// ErrTooMany says that a listing has more than MaxListing items.
	ErrTooMany = fmt.Errorf("there are more than %d objects: a store needs a directory or prefix of its own", MaxListing)
)

type missing struct{}

func (missing) Error() string        { return "the object is missing" }
func (missing) Is(target error) bool { return target == fs.ErrNotExist }

type noStore struct{}

func (noStore) Error() string {
	return "there is no store at this address: check the address, and that the disk is plugged in"
}
func (noStore) Is(target error) bool { return target == ErrAway }

// An Op is one of the four calls of a backend.
type Op string

// The calls, as error messages name them.
const (
	Put    Op = "write"
	Get    Op = "read"
	List   Op = "list"
	Delete Op = "delete"
)

// Writes reports whether the call changes the store.
func (op Op) Writes() bool { return op == Put || op == Delete }

// Failed returns err with the call and the object that it is about, or nil if err is nil.
func (op Op) Failed(name string, err error) error {
	switch {
	case err == nil:
		return nil
	case name == "":
		return fmt.Errorf("%s the store: %w", op, err)
	}
	return fmt.Errorf("%s %s in the store: %w", op, name, err)
}

// Because returns an error of the given kind, with the text of its cause. It does not wrap the cause: a directory that
// does not exist must not pass for a missing object.
func Because(kind error, cause any) error { return fmt.Errorf("%w (%v)", kind, cause) }

// Quote makes the words of a server fit for a message: one short line without control characters.
func Quote(text string) string {
	const most = 300 // characters
	words := strings.FieldsFunc(strings.ToValidUTF8(text, " "), func(r rune) bool { return !unicode.IsPrint(r) })
	return fmt.Sprintf("%.*s", most, strings.Join(words, " "))
}
