package folder

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// FuzzRead writes two paths on a line, between any text and a line that was cut short.
func FuzzRead(f *testing.F) {
	f.Add("", "a", "d/b", uint(0))
	f.Add("\"a\" \"b\"c\" \"d\"\n\xff", "a \"b\"\r\n", "\xff\\ \u2028%s", uint(30))
	f.Add("\"a\" \"b\"", "", "", uint(4))
	file := filepath.Join(f.TempDir(), "list")
	f.Fuzz(func(t *testing.T, before, a, b string, cut uint) {
		const format = "%q %q\n"
		read := func(text string) (got [][2]string) {
			if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			var from, to string
			if err := ReadPathList(file, format, func() { got = append(got, [2]string{from, to}) }, &from, &to); err != nil {
				t.Fatal(err)
			}
			return got
		}
		line := fmt.Sprintf(format, a, b)
		want := append(read(before+"\n"), [2]string{a, b})
		got := read(before + "\n" + line + line[:cut%uint(len(strings.TrimSpace(line)))])
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}

func TestOnlyAMissingFileIsEmpty(t *testing.T) {
	dir, found := t.TempDir(), func() { t.Error("got a line, want none") }
	if err := ReadPathList(filepath.Join(dir, "missing"), "%q\n", found, new(string)); err != nil {
		t.Errorf("a missing file: got %v, want nil", err)
	}
	if err := ReadPathList(dir, "%q\n", found, new(string)); err == nil {
		t.Error("a directory: got nil, want an error")
	}
}
