package patterns

import (
	"os"
	"testing"
	"testing/fstest"
)

func TestUnusedGitignore(t *testing.T) {
	for _, c := range []struct {
		file, rules string
		mentioned   bool
	}{
		{".gitignore", "", true},
		{"code/p/.gitignore", "# include .gitignore\n", true},
		{"code/p/.gitignore", "\xef\xbb\xbf#include  .gitignore \r\n", false},
		{".resonate/.gitignore", "", false},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, fstest.MapFS{c.file: {}, ".resonateignore": {Data: []byte(c.rules)}}); err != nil {
			t.Fatal(err)
		}
		if got := UnusedGitignore(dir); (got != "") != c.mentioned {
			t.Errorf("%s with the rules %q: got %q, want a mention: %t", c.file, c.rules, got, c.mentioned)
		}
	}
}
