package locate

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestPathHasTheCaseOnDisk(t *testing.T) {
	top := RealPath(t.TempDir())
	if err := os.MkdirAll(filepath.Join(top, "Docs", "Old"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Chdir(strings.ToLower(top))
	if got, err := Path(top, `.\DOCS\old\New.txt`); err != nil || got != "Docs/Old/New.txt" {
		t.Errorf("got %q, %v, want Docs/Old/New.txt", got, err)
	}
}

func TestExpandArguments(t *testing.T) {
	got := ExpandArguments([]string{"~/a/b", `-dir=~\c`, "~", "~$draft.docx", "me@host:~/d", "--", "~/e"}, `C:\me`)
	if want := []string{`C:\me\a\b`, `-dir=C:\me\c`, `C:\me`, "~$draft.docx", "me@host:~/d", "--", "~/e"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
