//go:build unix

package backend

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestObjectsGetTheModesOfTheStore(t *testing.T) {
	for top, file := range map[fs.FileMode]fs.FileMode{0o777: 0o666, 0o770: 0o660, 0o700: 0o600} { // no umask gives all three
		dir := t.TempDir()
		b := NewDirectory(dir, Meter{})
		if err := errors.Join(os.Chmod(dir, top), b.Put(t.Context(), KeyName, nil), b.Put(t.Context(), "a/b", nil)); err != nil {
			t.Fatal(err)
		}
		for name, want := range map[string]fs.FileMode{"a": top, "a/b": file} {
			if info, err := os.Stat(filepath.Join(dir, name)); err != nil || info.Mode().Perm() != want {
				t.Errorf("%s in a store of mode %v: got %v, %v; want %v", name, top, info, err, want)
			}
		}
	}
}
