// Package format defines the objects of a store, which docs/formats.md describes: the key, packs, segments and heads.
// Each is a message that is compressed, padded, and encrypted with age. A head is signed, and has the hashes of its
// segments, which have those of the blocks. The package also has the recovery phrase.
//
// Everything that is read is bounded before memory is allocated. Only the functions for the object "key" use a backend.
package format

import (
	"errors"

	"resonate/internal/store/backend"
	"resonate/pkg/encoding/wire"
)

const (
	// version is the number of the format, and the first byte of each decrypted object.
	version = 1
	// maxMessage is the most bytes of an object's message, before it is compressed.
	maxMessage = 8 << 20
	// MaxObject is the most bytes of a stored object.
	MaxObject = 9 << 20
)

// Errors about an object. It can also be backend.ErrTooLarge.
var (
	errCut           = errors.New("the object is cut short")
	errAltered       = errors.New("the object is damaged or was altered")
	errWrongKey      = errors.New("the object is encrypted with another key: it is damaged, or from another store")
	errUnknownFormat = errors.New("the object has the format of a newer release: upgrade resonate on this machine")
)

// Errors about the store as a whole.
var (
	errExists      = errors.New("there is a store at this address already: join it, or choose another address")
	ErrWrongPhrase = errors.New("the recovery phrase does not open this store: check the phrase and the address")
	ErrOtherStore  = errors.New("the store at this address is not the one that this folder uses, or its key is " +
		"damaged: check the disk or the address; resonate store join repairs the key")
)

// Damaged reports whether err says that an object was read, and is not what its writer stored.
func Damaged(err error) bool {
	return errors.Is(err, errCut) || errors.Is(err, errAltered) || errors.Is(err, errWrongKey) ||
		errors.Is(err, backend.ErrTooLarge)
}

var messages = wire.Format{Err: errAltered, Once: true}

// decode reads a message. Every error is errAltered, also one from the decoder of an entry or a vector.
func decode(message []byte, fields func(*wire.Codec)) error {
	err := messages.Decode(message, fields)
	if err != nil && !errors.Is(err, errAltered) {
		return altered(err)
	}
	return err
}

func altered(cause any) error { return backend.Because(errAltered, cause) }
