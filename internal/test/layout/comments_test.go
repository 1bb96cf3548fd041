package layout

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

const maxCommentColumns = 120

// TestCommentsAreWrapped checks lines that have only a comment, also in tests. A tab counts as four columns. Directives
// and indented code are exempt.
func TestCommentsAreWrapped(t *testing.T) {
	t.Chdir(root)
	err := filepath.WalkDir(".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "resonate-demo"):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(name, ".go"):
			return nil
		}
		text, err := os.ReadFile(name)
		for i, line := range strings.Split(string(text), "\n") {
			comment := strings.TrimLeft(line, "\t")
			columns := 4*(len(line)-len(comment)) + utf8.RuneCountInString(comment)
			if strings.HasPrefix(comment, "// ") && columns > maxCommentColumns {
				t.Errorf("%s:%d: the comment has %d columns, want at most %d", name, i+1, columns, maxCommentColumns)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
