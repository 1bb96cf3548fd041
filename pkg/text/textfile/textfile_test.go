package textfile

import (
	"bytes"
	"strings"
	"testing"
	"unicode/utf8"
)

func TestDecode(t *testing.T) {
	for _, row := range []struct{ name, data, want string }{
		{"empty", "", ""},
		{"only a mark", "\xff\xfe", ""},
		{"UTF-8", "Büro\nx\ufffd", "Büro\nx\ufffd"},
		{"UTF-8 with a mark", "\xef\xbb\xbfx\r\n", "x\r\n"},
		{"UTF-16, as PowerShell writes it", "\xff\xfeB\x00\xfc\x00\r\x00\n\x00", "Bü\r\n"},
		{"the other order", "\xfe\xff\x00B\x00\xfc\x00\r\x00\n", "Bü\r\n"},
		{"a pair", "\xff\xfe\x3d\xd8\x00\xde", "😀"},
	} {
		if got, err := Decode([]byte(row.data)); string(got) != row.want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", row.name, got, err, row.want)
		}
	}
}

func TestInvalidText(t *testing.T) {
	for _, row := range []struct{ name, data, want string }{
		{"an old code page", "a\nB\xfcro\n", "line 2 " + notUTF8},
		{"an old code page after a mark", "\xef\xbb\xbfa\nB\xfcro\n", "line 2 " + notUTF8},
		{"two files with marks", "\ufeffa\r\n\ufeff.env\r\n", "line 2 " + hasMark},
		{"two files in UTF-16", "\xff\xfea\x00\n\x00\xff\xfeb\x00", "line 2 " + hasMark},
		{"cut short", "B\xc3", "line 1 " + notUTF8},
		{"UTF-16 without a mark", "x\x00\n\x00", "line 1 " + hasNUL},
		{"the other order without a mark", "\x00x\x00\n", "line 1 " + hasNUL},
		{"UTF-32", "\xff\xfe\x00\x00x\x00\x00\x00", "line 1 " + hasNUL},
		{"half of a pair", "\xff\xfex\x00\x3d\xd8", "line 1 " + notUTF16},
		{"half of a character", "\xff\xfex\x00y", "line 1 " + notUTF16},
		{"UTF-16 behind ASCII", "a\nb\x00\r\x00\n\x00", "line 2 " + hasNUL},
		{"UTF-16 behind ASCII, shifted", "ab\nb\x00\r\x00\n\x00", "line 2 " + hasNUL},
		{"ASCII behind UTF-16", "\xff\xfea\x00\n\x00dist\n", "line 2 " + notUTF16},
		{"ASCII behind UTF-16, even", "\xff\xfea\x00\n\x00dists\n", "line 2 " + notUTF16},
		{"ASCII between UTF-16", "\xff\xfea\x00\n\x00dist\r\nb\x00\n\x00", "line 2 " + notUTF16},
		{"UTF-8 behind UTF-16", "\xff\xfea\x00\n\x00café\n", "line 2 " + notUTF16},
		{"ASCII behind the other order", "\xfe\xff\x00a\x00\ndists\n", "line 2 " + notUTF16},
	} {
		if _, err := Decode([]byte(row.data)); err == nil || err.Error() != row.want {
			t.Errorf("%s: got %v, want %q", row.name, err, row.want)
		}
	}
}

func TestNewlines(t *testing.T) {
	for text, want := range map[string]string{
		"x\r\ry\r": "x\n\ny\n", "x\ry\rz\n": "x\ny\nz\n", "Icon\r\r\nx\r\n": "Icon\r\r\nx\r\n", "Icon[\r]\na[b\r]\n": "Icon[\r]\na[b\r]\n",
	} {
		if got := Newlines([]byte(text)); string(got) != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
}

// FuzzDecode checks that what is accepted is text, and that no byte of UTF-8 is replaced.
func FuzzDecode(f *testing.F) {
	for _, seed := range []string{"\xef\xbb\xbfB\xfc", "\xff\xfea\x00\n\x00dists\n", "\xfe\xff\xd8\x3d"} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, data string) {
		text, err := Decode([]byte(data))
		wide := strings.HasPrefix(data, "\xff\xfe") || strings.HasPrefix(data, "\xfe\xff")
		if err == nil && (!utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 || !wide && string(text) != strings.TrimPrefix(data, "\ufeff")) {
			t.Errorf("%q: got %q, and no error", data, text)
		}
	})
}

func TestKeys(t *testing.T) {
	for _, row := range []struct{ name, data, want string }{
		{"UTF-16", "\xff\xfek\x00\n\x00", "k\n"},
		{"UTF-16 without a mark", "k\x00\n\x00", "k\n"},
		{"two files joined", "\ufeffk\n\ufeffl\n", "k\nl\n"},
		{"a comment in Latin-1", "k J\xfcrgen\r", "k J\xfcrgen\n"},
	} {
		if got, err := ReadKeys(strings.NewReader(row.data), 100); got != row.want || err != nil {
			t.Errorf("%s: got %q, %v, want %q", row.name, got, err, row.want)
		}
	}
}
