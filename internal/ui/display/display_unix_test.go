//go:build unix

package display

import (
	"testing"
)

func TestShellWord(t *testing.T) {
	rows := map[string]string{"/a/b-1.txt": "/a/b-1.txt", "": "''", "a b": "'a b'", "it's": `'it'\''s'`, "$HOME": "'$HOME'"}
	rows["a\x1b[2J'\\"] = `$'a\033[2J\'\\'`
	rows["ü\xff\u202e"] = `$'ü\377\342\200\256'`
	for in, want := range rows {
		if got := ShellWord(in); got != want {
			t.Errorf("%q: got %s, want %s", in, got, want)
		}
	}
}
