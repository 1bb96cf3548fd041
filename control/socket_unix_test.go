//go:build unix

package control

import (
	"os"
	"path/filepath"
	"testing"
)

func TestSocketMode(t *testing.T) {
	socket := filepath.Join(socketName(t)+"dir", "s")
	start(t, socket, &fake{})
	for path, want := range map[string]os.FileMode{socket: 0o600, filepath.Dir(socket): 0o700} {
		st, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := st.Mode().Perm(); got != want {
			t.Errorf("mode of %s: got %o, want %o", path, got, want)
		}
	}
}

func TestForeignFileIsNotReplaced(t *testing.T) {
	socket := socketName(t)
	if err := os.WriteFile(socket, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Listen(socket); err == nil {
		t.Error("Listen over a regular file: got nil, want an error")
	}
	if got, err := os.ReadFile(socket); err != nil || string(got) != "mine" {
		t.Errorf("the file afterwards: got %q, %v, want it untouched", got, err)
	}
}
