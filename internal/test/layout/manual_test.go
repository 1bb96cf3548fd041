package layout

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestManualStaysShort counts words as wc -w does. To get below a limit, leave things out. Do not compress sentences.
func TestManualStaysShort(t *testing.T) {
	t.Chdir(root)
	count := func(split func(string) []string, patterns ...string) (n int) {
		for _, pattern := range patterns {
			pages, err := filepath.Glob(pattern)
			if err != nil || len(pages) == 0 {
				t.Fatalf("found no page for %s: %v", pattern, err)
			}
			for _, page := range pages {
				text, err := os.ReadFile(page)
				if err != nil {
					t.Fatal(err)
				}
				n += len(split(strings.TrimSuffix(string(text), "\n")))
			}
		}
		return n
	}
	words := func(patterns ...string) int { return count(strings.Fields, patterns...) }
	lines := func(text string) []string { return strings.Split(text, "\n") }
	for _, row := range []struct {
		what      string
		got, most int
	}{
		{"lines in the README", count(lines, "README.md"), 120},
		{"words for users", words("README.md", "docs/*.md", "docs/advanced/*.md") - words("docs/architecture.md", "docs/formats.md"), 32_000},
		{"words in all", words("*.md", "docs/*.md", "docs/*/*.md"), 75_000},
	} {
		if row.got > row.most {
			t.Errorf("got %d %s, want at most %d", row.got, row.what, row.most)
		}
	}
}
