package durable

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
)

func TestReplaceFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "f")
	for _, text := range []string{"longer", "new"} {
		if err := ReplaceFile(path, []byte(text)); err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(path); err != nil || string(got) != text {
			t.Errorf("got %q, %v, want %q", got, err, text)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 && runtime.GOOS != "windows" {
		t.Errorf("got %v, %v, want mode 0600", info.Mode(), err)
	}
	if err := ReplaceFile(filepath.Join(dir, "none", "f"), nil); err == nil {
		t.Error("a file in a directory that does not exist: got no error")
	}
	if err := os.Mkdir(filepath.Join(dir, "d"), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := ReplaceFile(filepath.Join(dir, "d"), nil); err == nil {
		t.Error("a file in place of a directory: got no error")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 2 {
		t.Errorf("got %v, %v, want f and d alone", left, err)
	}
}

func TestNumbered(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"log.10", "log.9", "log.09", "log.", "log.1x", "log.-1", "other.3", "7", "log.2147483648"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "log.5"), 0o700); err != nil {
		t.Fatal(err)
	}
	if got, err := Numbered[uint32](dir, "log."); err != nil || !slices.Equal(got, []uint32{9, 10}) {
		t.Errorf("32 bits: got %v, %v, want 9 and 10", got, err)
	}
	if got, err := Numbered[uint64](dir, "log."); err != nil || !slices.Equal(got, []uint64{9, 10, 1 << 31}) {
		t.Errorf("64 bits: got %v, %v, want 9, 10 and 2147483648", got, err)
	}
}
