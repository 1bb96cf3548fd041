package folder

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"resonate/internal/control"
	"resonate/internal/folder/ignore"
)

func TestLinesInAnotherSyntaxAreNamed(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, ignore.Name), []byte("plain\n(?d)Private\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	rules := claimAt(t, dir)
	if _, err := rules.AddOwn([]string{"*.{pem,key}"}); err != nil {
		t.Fatal(err)
	}
	if !rules.Ignored("Private", true) || !rules.Ignored("id.key", false) {
		t.Error("those lines do not ignore what they might mean")
	}
	for file, line := range map[string]string{ignore.Name: "line 2 ((?d)Private)", rules.path: "line 1 (*.{pem,key})"} {
		names := func(w control.Problem) bool { return w.Path == file && strings.Contains(w.Cause, line) }
		if got := rules.Warnings(); !slices.ContainsFunc(got, names) {
			t.Errorf("got %v, want a warning about %s, %s", got, file, line)
		}
	}
}
