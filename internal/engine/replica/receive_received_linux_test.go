package replica

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestReceivedIsNotKeptOpen has a script's content wait for its lock: a request may bring a thousand, and many may
// wait.
func TestReceivedIsNotKeptOpen(t *testing.T) {
	t.Parallel()
	n := startNode(t, "n", nil)
	w, err := n.replica().Receive(t.Context(), strings.NewReader("content"))
	if err != nil {
		t.Fatal(err)
	}
	defer w.Discard()
	const open = "/proc/self/fd"
	fds, err := os.ReadDir(open)
	if err != nil {
		t.Fatal(err)
	}
	for _, fd := range fds {
		if to, _ := os.Readlink(filepath.Join(open, fd.Name())); strings.HasSuffix(to, w.content.Temp) {
			t.Errorf("%s is open", to)
		}
	}
}
