// Package textfile decodes the files that people write for a program: UTF-8, or UTF-16 with a byte order mark. It
// guesses no other encoding.
package textfile

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// An Error says where a file is no valid text.
type Error struct {
	Line  int    // from 1
	Cause string // what that line is, or has
}

func (e *Error) Error() string { return fmt.Sprintf("line %d %s", e.Line, e.Cause) }

const (
	notUTF8  = "is not valid UTF-8"
	notUTF16 = "is not valid UTF-16, as when a program has appended 8-bit text"
	hasMark  = "has a second byte order mark, as when two files were joined"
	hasNUL   = "has a NUL character, as UTF-16 without a byte order mark has"
)

// Decode returns the text of a file in UTF-8, without a byte order mark. If the file is no valid text, it returns an
// *Error, and the text without NULs. That must not be applied, but can show what the file is about.
func Decode(data []byte) (text []byte, _ error) {
	text, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), data)
	if err != nil {
		return nil, err
	}
	little := bytes.HasPrefix(data, []byte("\xff\xfe"))
	wide := little || bytes.HasPrefix(data, []byte("\xfe\xff"))
	// UTF-16 has no error for appended 8-bit text, but its newline becomes half of a character.
	endsInHalf := wide && bytes.HasSuffix(data, []byte("\n")) && !bytes.HasSuffix(text, []byte("\n"))
	isBroken := func(r rune) bool { return r == utf8.RuneError || little && r >= 0x0a00 && r <= 0x0a7f }
	number := 0
	for line := range bytes.Lines(text) {
		cause := ""
		switch number++; {
		case bytes.IndexByte(line, 0) >= 0:
			cause = hasNUL
		case bytes.Contains(line, []byte("\ufeff")):
			cause = hasMark
		case !utf8.Valid(line):
			cause = notUTF8
		case wide && bytes.ContainsFunc(line, isBroken), endsInHalf && !bytes.HasSuffix(line, []byte("\n")):
			cause = notUTF16
		default:
			continue
		}
		return bytes.ReplaceAll(text, []byte{0}, nil), &Error{number, cause}
	}
	return text, nil
}

// ReadKeys reads up to limit bytes of a file with keys or codes, and returns them as Keys does.
func ReadKeys(r io.Reader, limit int64) (string, error) {
	data, err := io.ReadAll(io.LimitReader(r, limit))
	return string(Keys(data)), err
}

// Keys is Decode for a file with keys or codes. Those are in ASCII, and their parser checks them. So invalid text, as
// in a comment, is no error.
func Keys(data []byte) []byte {
	text, _ := Decode(data)
	return Newlines(bytes.ReplaceAll(text, []byte("\ufeff"), nil))
}

// Newlines replaces carriage returns that end a line by themselves with newlines.
func Newlines(text []byte) []byte {
	if bytes.IndexByte(text, '\r') < 0 {
		return text
	}
	out := make([]byte, 0, len(text))
	for i := 0; i < len(text); {
		end := i
		for end < len(text) && text[end] == '\r' {
			end++
		}
		switch returns := text[i:end]; {
		case len(returns) == 0:
			out = append(out, text[i])
			end++
		case end < len(text) && text[end] == '\n': // CRLF; earlier CRs belong to the name, as in "Icon\r"
			out = append(out, returns...)
		case bytes.HasSuffix(text[:i], []byte("[")) || bytes.HasPrefix(text[end:], []byte("]")): // in a set, as in "Icon[\r]"
			out = append(out, returns...)
		default:
			out = append(out, bytes.Repeat([]byte("\n"), len(returns))...)
		}
		i = end
	}
	return out
}
