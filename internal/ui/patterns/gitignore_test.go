package patterns

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"testing"
	"testing/fstest"
	"time"
)

func TestGitignoreHint(t *testing.T) {
	for _, c := range []struct {
		file, rules string
		mentioned   bool
	}{
		{".gitignore", "", true},
		{"code/p/.gitignore", "# include .gitignore\n", true},
		{"code/p/.gitignore", "\xef\xbb\xbf#include  .gitignore \r\n", false},
		{"code/p/.gitignore", "#disregard .gitignore\n", false},
		{".resonate/.gitignore", "", false},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{c.file: {}, ".resonateignore": {Data: []byte(c.rules)}}); err != nil {
			t.Fatal(err)
		}
		if got := GitignoreHint(dir); (got != "") != c.mentioned {
			t.Errorf("%s with the rules %q: got %q, want a mention: %t", c.file, c.rules, got, c.mentioned)
		}
	}
}

func TestSearchForGitignoreIsBounded(t *testing.T) {
	dir, files := t.TempDir(), fstest.MapFS{"last/deep/.gitignore": {}}
	for i := range hintDirs {
		files[fmt.Sprint(i)] = &fstest.MapFile{Mode: fs.ModeDir | 0o755}
	}
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}
	if got := findGitignore(dir, math.MaxInt, time.Now().Add(time.Hour)); got == "" {
		t.Error("with time left: got no file")
	}
	if got := findGitignore(dir, math.MaxInt, time.Now().Add(-time.Second)); got != "" {
		t.Errorf("after the deadline: got %q, want no search", got)
	}
}

func TestDecideGitignore(t *testing.T) {
	for _, c := range []struct {
		count       bool
		rules, want string
	}{
		{true, "", "#include .gitignore\n"},
		{true, "*.o", "*.o\n#include .gitignore\n"},
		{true, "*.o\r\n", "*.o\r\n#include .gitignore\r\n"},
		{true, "#include .gitignore\n*.o\n", "#include .gitignore\n*.o\n"},
		{false, "*.o\n", "*.o\n#disregard .gitignore\n"},
		{false, "#disregard .gitignore\n", "#disregard .gitignore\n"},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{".gitignore": {}, ".resonateignore": {Data: []byte(c.rules)}}); err != nil {
			t.Fatal(err)
		}
		err := DecideGitignore(t.Context(), dir, c.count)
		if got, _ := os.ReadFile(dir + "/.resonateignore"); err != nil || string(got) != c.want {
			t.Errorf("%t with %q: got %q, %v, want %q", c.count, c.rules, got, err, c.want)
		}
		if got := UndecidedGitignore(dir); got != "" {
			t.Errorf("%t with %q: it would ask again about %s", c.count, c.rules, got)
		}
	}
}
