package patterns

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestForeign(t *testing.T) {
	const review = "; review the patterns with: resonate ignore"
	for _, row := range []struct{ files, want string }{
		{"notes", ""},
		{".sync", ""},
		{".stignore .resonateignore", "DIR was a Syncthing folder: this machine ignores /.stignore and what .stignore lists" + review},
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

func TestForeignNamesALineThatIsNotUnderstood(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ".stignore"), []byte("a\n[b"), 0o600); err != nil {
		t.Fatal(err)
	}
	if got, want := Foreign(dir), ".stignore, line 2 ([b) is not understood"; !strings.Contains(got, want) {
		t.Errorf("got %q, want it to have %q", got, want)
	}
}

func TestForeignExceptionsComeBeforeTheUsersPatterns(t *testing.T) {
	for _, row := range []struct{ foreign, own, want string }{
		{"*.key !mine.key", "", "*.key !mine.key x"},
		{"*.key !mine.key", "*.key", "!mine.key *.key x"},
		{"*.key !mine.key new", "*.key !mine.key user", "*.key !mine.key new x"},
		{"", "user", "x"},
	} {
		got := withForeign(strings.Fields(row.foreign), strings.Fields(row.own), []string{"x"})
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s after %s: got %q, want %s", row.foreign, row.own, got, row.want)
		}
	}
}
