package format

import (
	"bytes"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"

	"resonate/pkg/encoding/crockford"
)

const (
	phraseSize    = 20 // bytes
	secretLetters = phraseSize * 8 / 5
	phraseLetters = secretLetters + 4 // with the checksum
)

// errTypo is wrapped by every error of ParsePhrase.
var errTypo = errors.New("the recovery phrase has a typing error")

// A Phrase is the recovery phrase of a store: 160 random bits. Package fmt does not print it.
type Phrase struct{ secret [phraseSize]byte }

// NewPhrase returns a random phrase.
func NewPhrase() (p Phrase) {
	rand.Read(p.secret[:]) // never fails
	return p
}

// ParsePhrase reads a phrase as people type it, like an invitation code. Its errors repeat nothing of the text.
func ParsePhrase(text string) (p Phrase, err error) {
	letters, _, ok := crockford.Letters(text)
	switch {
	case !ok:
		return Phrase{}, fmt.Errorf("%w: character %d cannot be part of a phrase", errTypo, len(letters)+1)
	case len(letters) != phraseLetters:
		return Phrase{}, fmt.Errorf("%w: it has %d letters and digits, not %d", errTypo, len(letters), phraseLetters)
	}
	crockford.Encoding.Decode(p.secret[:], letters[:secretLetters]) // the letters are valid
	if !bytes.Equal(letters, p.letters()) {
		return Phrase{}, fmt.Errorf("%w: compare each group with your copy", errTypo)
	}
	return p, nil
}

// Text returns the phrase as it is written down: 9 groups of 4, of which the last is the checksum.
func (p Phrase) Text() string { return crockford.Grouped(p.letters()) }

func (p Phrase) letters() []byte {
	letters := crockford.Encoding.AppendEncode(nil, p.secret[:])
	return crockford.Encoding.AppendEncode(letters, p.derive("resonate 2026 store: checksum"))[:phraseLetters]
}

// MemberKey returns the key with which the store signs as a member. No machine stores it.
func (p Phrase) MemberKey() ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(p.derive("resonate 2026 store: member key"))
}

func (p Phrase) derive(purpose string) []byte {
	key, err := hkdf.Key(sha256.New, p.secret[:], nil, purpose, sha256.Size)
	if err != nil {
		panic(err) // only for other sizes
	}
	return key
}

// Format implements fmt.Formatter.
func (Phrase) Format(f fmt.State, _ rune) { io.WriteString(f, "(hidden)") }
