//go:build !386 && !arm

package fusefs

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

func TestNoMountWithoutRenameat2(t *testing.T) {
	defer func(was func() bool) { hasRenameat2 = was }(hasRenameat2)
	hasRenameat2 = func() bool { return false }
	if _, err := New(Options{Dir: t.TempDir()}); err == nil || !strings.Contains(err.Error(), "Linux 3.15") {
		t.Errorf("got %v, want an error that names Linux 3.15", err)
	}
}

func TestDeviceIsFoundWithoutStatx(t *testing.T) {
	dir := t.TempDir()
	var st unix.Stat_t
	if err := unix.Stat(dir, &st); err != nil {
		t.Fatal(err)
	}
	if got, err := deviceWithoutStatx(dir); err != nil || got != uint64(st.Dev) {
		t.Errorf("got %d, %v, want %d", got, err, st.Dev)
	}
}
