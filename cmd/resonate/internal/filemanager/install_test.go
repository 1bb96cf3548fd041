package filemanager

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestInstallAndUninstall(t *testing.T) {
	home := t.TempDir()
	for range 2 {
		if err := Install(home, "/home/zoë/a \"b\"\\\n/resonate"); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range extensionDirs {
		text, err := os.ReadFile(filepath.Join(home, dir, "resonate.py"))
		if want := "\n" + `PROGRAM = b"/home/zo\xc3\xab/a \x22b\x22\x5c\x0a/resonate"` + "\n"; !strings.Contains(string(text), want) {
			t.Errorf("the extension in %s lacks the line %s (%v)", dir, want, err)
		}
	}
	if _, err := os.Stat(filepath.Join(home, emblemDir, "emblem-resonate-synced.svg")); err != nil {
		t.Error(err)
	}

	const compiled = "nemo-python/extensions/__pycache__/"
	if err := os.Mkdir(filepath.Join(home, compiled), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"resonate.cpython-311.pyc", "other.cpython-311.pyc"} {
		if err := os.WriteFile(filepath.Join(home, compiled, name), nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 {
		if err := Uninstall(home); err != nil {
			t.Fatal(err)
		}
	}
	var left []string
	err := fs.WalkDir(os.DirFS(home), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			left = append(left, path)
		}
		return err
	})
	if want := []string{compiled + "other.cpython-311.pyc"}; err != nil || !slices.Equal(left, want) {
		t.Errorf("left are %q (%v), want %q", left, err, want)
	}
}
