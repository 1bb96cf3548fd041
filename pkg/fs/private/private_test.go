package private

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestNewFilesArePrivate(t *testing.T) {
	dir := filepath.Join(t.TempDir(), strings.Repeat("a", 150), strings.Repeat("b", 150))
	for range 2 {
		if err := MkdirAll(dir); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(dir, "key")
	f, err := Create(path)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
	if _, err := Create(path); !errors.Is(err, fs.ErrExist) {
		t.Errorf("Create of an existing file: %v", err)
	}
	if MkdirAll(path) == nil {
		t.Error("MkdirAll takes a file for a directory")
	}
	for _, p := range []string{filepath.Dir(dir), dir, path} {
		if othersCanRead(t, p) {
			t.Errorf("others can read %s", p)
		}
	}
	if info, err := os.Stat(path); err != nil || Ensure(path, info.Mode(), NoAccess) != nil || !OwnerTrusted(path, info) {
		t.Errorf("the new file is refused (%v)", err)
	}
}

func TestAReadableFileIsRefusedOrRestricted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "key")
	if err := errors.Join(os.WriteFile(path, nil, 0o644), os.Chmod(path, 0o644)); err != nil {
		t.Fatal(err)
	}
	if err := Ensure(path, 0o644, NoWrite); err != nil {
		t.Errorf("a file that only its owner can write: %v", err)
	}
	if err := Ensure(path, 0o644, NoAccess); !errors.Is(err, ErrMode) && (err != nil || othersCanRead(t, path)) {
		t.Errorf("Ensure returns %v for a file that others can read", err)
	}
}
