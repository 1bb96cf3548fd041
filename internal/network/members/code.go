package members

import (
	"crypto/rand"
	"fmt"

	"resonate/pkg/encoding/crockford"
)

const (
	fingerprintSize = 10 // bytes of a code that identify the inviter's key
	secretSize      = 10 // bytes of a code that are secret

	codeLetters = (fingerprintSize + secretSize) * 8 / 5
	maxCodeText = 1024 // the longest input that ParseCode accepts, in bytes
)

// A Secret is the secret part of a code.
type Secret [secretSize]byte

// A Code is an invitation code, which the user of one machine reads out to the user of another. Its text is 32 letters
// and digits of Crockford's base32 (https://www.crockford.com/base32.html) in groups of four.
//
// There is no check symbol. Crockford's is one of 37 characters, five of which are hard to read out and to paste into a
// shell, and typos are detected anyway: the dialing node refuses a wrong fingerprint before it sends anything, and the
// inviter refuses a wrong secret after a short pause.
type Code struct {
	fingerprint [fingerprintSize]byte
	Secret      Secret
}

// NewCode returns a code with a new secret for the inviter with the given key.
func NewCode(key Key) (c Code) {
	sum := key.fingerprint()
	c.fingerprint = [fingerprintSize]byte(sum[:])
	rand.Read(c.Secret[:]) // never fails
	return c
}

// Of reports whether the node with the given key made the code. Only that node may be sent the secret.
func (c Code) Of(key Key) bool {
	sum := key.fingerprint()
	return c.fingerprint == [fingerprintSize]byte(sum[:])
}

// Fingerprint returns the start of the SHA-256 of the inviter's key, by which a relay finds that node.
func (c Code) Fingerprint() [10]byte { return c.fingerprint }

// String returns the code as it is read out: 8 groups of 4, joined by '-'.
func (c Code) String() string {
	return crockford.Grouped(crockford.Encoding.AppendEncode(nil, append(c.fingerprint[:], c.Secret[:]...)))
}

// ParseCode parses a code as people type it: in either case, with or without spaces and dashes, with O for 0, and I or
// L for 1.
func ParseCode(text string) (c Code, err error) {
	if len(text) > maxCodeText {
		return Code{}, fmt.Errorf("code of %d bytes, want %d letters and digits", len(text), codeLetters)
	}
	letters, bad, ok := crockford.Letters(text)
	if !ok {
		return Code{}, fmt.Errorf("invalid code: character %d is %q: compare it with the code on the inviting machine", len(letters)+1, bad)
	}
	if len(letters) != codeLetters {
		return Code{}, fmt.Errorf("the code has %d letters and digits, want %d: compare it with the code on the inviting machine", len(letters), codeLetters)
	}
	raw, _ := crockford.Encoding.AppendDecode(nil, letters) // the letters are valid
	copy(c.fingerprint[:], raw)
	copy(c.Secret[:], raw[fingerprintSize:])
	return c, nil
}
