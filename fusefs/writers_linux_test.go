//go:build !386 && !arm

package fusefs

import (
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"resonate/internal/test/level"
)

// TestWriterWhoseLockEndsAtCloseCountsAsUnlocked does what LibreOffice does when it loads a document. A peer's version
// has to wait for that program, although it still has a lock on another document.
func TestWriterWhoseLockEndsAtCloseCountsAsUnlocked(t *testing.T) {
	level.E2E(t)
	m, store, dir := mounted(t, fakeFolder{})
	open := func(name string) *os.File {
		must(t, os.WriteFile(filepath.Join(store, name), nil, 0o644))
		f, err := os.OpenFile(filepath.Join(dir, name), os.O_RDWR, 0)
		must(t, err)
		t.Cleanup(func() { f.Close() })
		return f
	}
	lock := func(f *os.File, kind int16) {
		must(t, unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: kind}))
	}
	check := func(when string, want bool) {
		t.Helper()
		if got := m.OpenUnlocked("letter"); got != want {
			t.Errorf("%s: OpenUnlocked is %v, want %v", when, got, want)
		}
	}
	letter := open("letter")
	lock(letter, unix.F_WRLCK)
	lock(open("other"), unix.F_WRLCK)
	check("under its lock", false)
	_, err := os.ReadFile(letter.Name())
	must(t, err)
	check("after the close of another descriptor", true)
	lock(letter, unix.F_WRLCK)
	lock(letter, unix.F_UNLCK)
	check("after its own unlock", false)
}
