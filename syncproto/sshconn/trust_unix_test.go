//go:build unix

package sshconn

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTrustFileRefusesWhatOthersWrite(t *testing.T) {
	file := TrustFile{filepath.Join(t.TempDir(), "keys")}
	key := newTestIdentity(t).PublicKey()
	if err := file.Add(key, "me"); err != nil {
		t.Fatal(err)
	}
	for _, mode := range []os.FileMode{0o620, 0o602} {
		if err := os.Chmod(file.Path, mode); err != nil {
			t.Fatal(err)
		}
		for name, err := range map[string]error{"Check": file.Check(key), "Add": file.Add(key, "")} {
			if err == nil || errors.Is(err, ErrUntrusted) || !strings.Contains(err.Error(), "chmod 600 "+file.Path) {
				t.Errorf("%s with mode %o: got %v, want the remedy", name, mode, err)
			}
		}
	}
}

func TestTrustFileKeepsLinkAndLines(t *testing.T) {
	dir := t.TempDir()
	file, target := TrustFile{filepath.Join(dir, "keys")}, filepath.Join(dir, "kept")
	if err := os.WriteFile(target, []byte("# by hand, no newline"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("kept", file.Path); err != nil {
		t.Fatal(err)
	}
	id := newTestIdentity(t)
	if err := file.Add(id.PublicKey(), ""); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(target)
	if want := "# by hand, no newline\n" + id.AuthorizedKey() + "\n"; err != nil || string(data) != want {
		t.Errorf("file: got %q, %v, want %q", data, err, want)
	}
	if _, err := os.Readlink(file.Path); err != nil {
		t.Errorf("the link was replaced: %v", err)
	}
}
