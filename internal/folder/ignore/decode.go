package ignore

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Decode decodes a text file as editors save it: in UTF-8 or UTF-16, with any line endings. It returns UTF-8 without a
// byte order mark, whose lines end in a newline, possibly after carriage returns. Bytes of a legacy code page are
// unchanged. sure is false if only part of the file is UTF-16, as after "echo x >> file" in a different shell. text is
// then the data without zero bytes, which is correct for ASCII.
func Decode(data []byte) (text []byte, sure bool) {
	text, sure = toUTF8(data)
	return newlines(text), sure
}

// toUTF8 is Decode, but leaves the line endings alone.
func toUTF8(data []byte) (text []byte, sure bool) {
	rest, marked := bytes.CutPrefix(data, []byte("\xef\xbb\xbf"))
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		rest = data[2:]
		text, sure = decode16(rest, binary.LittleEndian)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		rest = data[2:]
		text, sure = decode16(rest, binary.BigEndian)
	case bytes.IndexByte(rest, 0) < 0:
		text, sure = rest, true
	case !marked:
		text, sure = unmarked16(rest)
	}
	if !sure {
		text = bytes.ReplaceAll(rest, []byte{0}, nil)
	}
	return text, sure
}

// unmarked16 decodes UTF-16 without a byte order mark: its ASCII characters have a zero byte each, all on the same
// side.
func unmarked16(data []byte) (text []byte, ok bool) {
	var zeros [2]int
	for i, b := range data {
		if b == 0 {
			zeros[i%2]++
		}
	}
	switch {
	case zeros[0] == 0:
		return decode16(data, binary.LittleEndian)
	case zeros[1] == 0:
		return decode16(data, binary.BigEndian)
	}
	return nil, false
}

// decode16 decodes UTF-16. ok is false if data contains anything else.
func decode16(data []byte, order binary.ByteOrder) (text []byte, ok bool) {
	if len(data)%2 != 0 {
		return nil, false
	}
	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
		// A single-byte newline, read as half of a character, gives U+0A00 to U+0A7F.
		if units[i] == 0 || order == binary.LittleEndian && units[i]>>7 == 0x0a00>>7 {
			return nil, false
		}
	}
	for _, r := range utf16.Decode(units) {
		if r == '\ufffd' { // an unpaired surrogate
			return nil, false
		}
		text = append(text, string(r)...)
	}
	return text, true
}

// newlines replaces carriage returns that end a line by themselves with newlines.
func newlines(text []byte) []byte {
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
