package patterns

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

func converted(text string) []string {
	list, _ := fromStignore(fstest.MapFS{stignore: {Data: []byte(text)}, "more": {Data: []byte("m\n#include more")}})
	return list
}

func TestInvalidStignoreIsRefused(t *testing.T) {
	for text, want := range map[string]string{"a\nB\xfcro": ".stignore: line 2 ", "a\n#include more": "more: line 1 "} {
		list, err := fromStignore(fstest.MapFS{stignore: {Data: []byte(text)}, "more": {Data: []byte("m\x00\n\x00")}})
		if err == nil || !strings.HasPrefix(err.Error(), want) || len(list) > 0 {
			t.Errorf("%q: got %q, %v, want the error %q", text, list, err, want)
		}
	}
}

func TestStignore(t *testing.T) {
	for text, want := range map[string]string{
		"// note\r\n(?d)a\r\n\r\n/b": "/b a",
		"(?i)*.j[a-c]":               "*.[jJ][a-cA-C]",
		"*.{tmp,bak}":                "*.tmp *.bak",
		"a/b\nc/\n#recycle":          "**/#recycle **/c/** **/a/b",
		"!/docs\n*":                  "* !/docs/** !/docs",
		"/d/**.key":                  "/d/*.key /d/*/**/*.key",
		"a\n#include more\nb":        "b m a",
	} {
		if got := strings.Join(converted(text), " "); got != want {
			t.Errorf("%q: got %s, want %s", text, got, want)
		}
	}
}

func FuzzStignore(f *testing.F) {
	f.Add("!(?i)a**b/{c,{d,e}}[f]\n#include more")
	f.Fuzz(func(_ *testing.T, text string) { converted(text) })
}

func TestForeign(t *testing.T) {
	const review = "; review the patterns with: resonate ignore"
	for _, row := range []struct{ files, want string }{
		{"notes", ""},
		{".sync", ""},
		{".stignore .resonateignore", "DIR was a Syncthing folder: this machine ignores /.stignore" + review},
		{".stignore", "DIR was a Syncthing folder: this machine ignores /.stignore and what .stignore lists" + review},
		{".dropbox.cache", "DIR was a Dropbox folder: this machine ignores /.dropbox.cache" + review},
	} {
		dir := t.TempDir()
		for name := range strings.FieldsSeq(row.files) {
			if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if got := strings.ReplaceAll(Foreign(dir), dir, "DIR"); got != row.want {
			t.Errorf("with %s: got %q, want %q", row.files, got, row.want)
		}
	}
}
