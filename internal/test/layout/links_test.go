package layout

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	linked  = regexp.MustCompile(`\]\(([^)\s]+)\)|(?:src|srcset)="([^"]+)"`)
	heading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	unnamed = regexp.MustCompile(`[^\p{L}\p{N}_ -]`) // is not in the anchor of a heading
)

// TestLinksLeadSomewhere follows the links between the pages, and to pictures, to the file and to the heading.
func TestLinksLeadSomewhere(t *testing.T) {
	t.Chdir(root)
	pages, err := filepath.Glob("docs/*.md")
	if err != nil || len(pages) < 10 {
		t.Fatalf("found %d pages in docs: %v", len(pages), err)
	}
	below, _ := filepath.Glob("docs/*/*.md") // the pattern is valid
	pages = append(pages, below...)
	headings := map[string]map[string]bool{}
	for _, page := range append(pages, "README.md", "CHANGELOG.md", "CONTRIBUTING.md", "examples/http.md", "examples/locks.md") {
		for _, link := range linked.FindAllStringSubmatch(readPage(t, page), -1) {
			to := link[1] + link[2]
			if strings.Contains(to, "://") {
				continue
			}
			file, anchor, _ := strings.Cut(to, "#")
			target := page
			if file != "" {
				target = filepath.Join(filepath.Dir(page), file)
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: the link to %s leads nowhere: %v", page, to, err)
				continue
			}
			if anchor != "" && headings[target] == nil {
				headings[target] = anchorsOf(readPage(t, target))
			}
			if anchor != "" && !headings[target][anchor] {
				t.Errorf("%s: the link to %s leads to no heading", page, to)
			}
		}
	}
}

// TestPrintedPagesExist keeps the pages that released programs and packages name.
func TestPrintedPagesExist(t *testing.T) {
	t.Chdir(root)
	for _, name := range []string{"commands", "events", "install", "service", "settings", "upgrade", "windows"} {
		if _, err := os.Stat("docs/" + name + ".md"); err != nil {
			t.Error(err)
		}
	}
}

// anchorsOf returns how links name the headings of a page.
func anchorsOf(text string) map[string]bool {
	out := map[string]bool{}
	for _, h := range heading.FindAllStringSubmatch(text, -1) {
		out[strings.ReplaceAll(unnamed.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-")] = true
	}
	return out
}

// readPage reads a page without the lines that are code.
func readPage(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return regexp.MustCompile(`(?m)^    .*$`).ReplaceAllString(string(text), "")
}
