//go:build unix

package control

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"resonate/internal/test/level"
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

func TestCloseLeavesAnothersSocket(t *testing.T) {
	socket := socketName(t)
	ln, err := Listen(socket)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(socket); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(socket, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	ln.Close()
	if _, err := os.Lstat(socket); err != nil {
		t.Errorf("what another put in the socket's place: got %v, want it kept", err)
	}
}

// TestSocketThatIsGoneIsMadeAgain has a user's runtime directory go, as at a logout that the daemon outlives.
func TestSocketThatIsGoneIsMadeAgain(t *testing.T) {
	level.E2E(t)
	t.Parallel()
	home := socketName(t) + "dir"
	socket := filepath.Join(home, "resonate", "s")
	c := start(t, socket, &fake{status: Status{Node: "same"}})
	if err := os.RemoveAll(home); err != nil {
		t.Fatal(err)
	}
	c.Close()
	var got Status
	err := error(ErrNoDaemon)
	for end := time.Now().Add(time.Minute); errors.Is(err, ErrNoDaemon) && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		got, err = c.Status(t.Context())
	}
	if err != nil || got.Node != "same" {
		t.Errorf("Status after the socket was removed: got %q, %v, want same", got.Node, err)
	}
}
