//go:build !386 && !arm

package fusefs

import (
	"bytes"
	"log"
	"os"
	"path/filepath"
	"testing"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestLongReadsAreNotLogged reads a file in the largest parts that the kernel asks for.
func TestLongReadsAreNotLogged(t *testing.T) {
	level.E2E(t)
	var lines bytes.Buffer
	log.SetOutput(&lines) // the library's, too
	defer log.SetOutput(os.Stderr)
	_, store, dir := mounted(t, fakeFolder{})
	want := bytes.Repeat([]byte("0123456789abcdef"), 4<<16)
	must(t, os.WriteFile(filepath.Join(store, "f"), want, 0o644))
	got, err := os.ReadFile(filepath.Join(dir, "f"))
	if err != nil || !bytes.Equal(got, want) {
		safety.Fatalf(t, "got %d bytes, %v; want %d", len(got), err, len(want))
	}
	if lines.Len() > 0 {
		t.Errorf("logged: %s", lines.String())
	}
}
