package safefs

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

func TestCheckWindowsName(t *testing.T) {
	refused := map[string]string{
		"a\x01": "U+0001", "line\n": "U+000A", "dot.": "ends with a dot", "space ": "ends with a space", "\xff": "UTF-8",
		"\xed\xa0\x80": "UTF-8", "aux.c": "AUX is", "NUL": "NUL is", "con .tar.gz": "CON is", "Prn": "PRN is",
		"com1": "COM1 is", "lpt9.txt": "LPT9 is", "COM²": "COM² is", "conin$": "CONIN$ is", "f::$DATA": `":"`,
	}
	for _, c := range `\:*?"<>|` {
		refused["a"+string(c)+"b"] = `contains "` + string(c) + `"`
	}
	for name, reason := range refused {
		err := CheckWindowsName(name)
		if !errors.Is(err, syscall.EILSEQ) || errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), reason) {
			t.Errorf("%q: got %v, want EILSEQ with %q", name, err, reason)
		}
	}
	for _, name := range []string{"a", ".git", " a", "a.b", "auxiliary", "x.aux", ".nul", "com", "com10", "comx", "é😀", "a~1", "\x7f"} {
		if err := CheckWindowsName(name); err != nil {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestMayBeShortName(t *testing.T) {
	for name, want := range map[string]bool{"RESONA~1": true, "reso~abc.txt": true, "report": false, "a long name~1": false} {
		if mayBeShortName(name) != want {
			t.Errorf("%q: want %v", name, want)
		}
	}
}
