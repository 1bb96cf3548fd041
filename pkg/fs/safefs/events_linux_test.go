package safefs

import (
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Programs that watch a directory go by the last event of a name.
func TestExchangeEndsAsAnArrival(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "watched"), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"new", "watched/f"} {
		if err := os.WriteFile(filepath.Join(dir, name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	root, err := Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	fd, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(fd)
	if _, err := unix.InotifyAddWatch(fd, filepath.Join(dir, "watched"), unix.IN_MOVE|unix.IN_CREATE|unix.IN_DELETE); err != nil {
		t.Fatal(err)
	}

	if err := root.Exchange("test", "new", "watched/f"); err != nil {
		t.Fatal(err)
	}

	events := make([]byte, 4096)
	n, err := unix.Read(fd, events)
	if err != nil {
		t.Fatal(err)
	}
	var last *unix.InotifyEvent
	for at := 0; at < n; at += unix.SizeofInotifyEvent + int(last.Len) {
		last = (*unix.InotifyEvent)(unsafe.Pointer(&events[at]))
	}
	if last.Mask&(unix.IN_MOVED_TO|unix.IN_CREATE) == 0 {
		t.Errorf("the last event has the mask %#x, want that of a file that arrives", last.Mask)
	}
}
