// Package crockford writes and reads codes that people copy by hand, in Crockford's base32
// (https://www.crockford.com/base32.html) and in groups of four.
package crockford

import (
	"bytes"
	"encoding/base32"
	"slices"
	"strings"
	"unicode"
)

const (
	digits = "0123456789ABCDEFGHJKMNPQRSTVWXYZ"
	group  = 4
)

// Encoding converts between bytes and letters.
var Encoding = base32.NewEncoding(digits)

// Grouped returns letters in groups of four, joined by '-'.
func Grouped(letters []byte) string {
	return string(bytes.Join(slices.Collect(slices.Chunk(letters, group)), []byte("-")))
}

// Letters returns the letters of a code as people type it: in either case, with or without spaces and dashes, with O
// for 0, and I or L for 1. If ok is false, bad is the character that follows those letters.
func Letters(text string) (letters []byte, bad rune, ok bool) {
	for _, r := range text {
		if unicode.IsSpace(r) || unicode.Is(unicode.Dash, r) {
			continue
		}
		if !strings.ContainsRune(digits, digitOf(r)) {
			return letters, r, false
		}
		letters = append(letters, byte(digitOf(r)))
	}
	return letters, 0, true
}

// digitOf normalizes a typed character to its base32 digit.
func digitOf(r rune) rune {
	switch r = unicode.ToUpper(r); r {
	case 'O':
		return '0'
	case 'I', 'L':
		return '1'
	}
	return r
}
