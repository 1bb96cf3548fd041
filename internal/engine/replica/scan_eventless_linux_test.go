package replica

import (
	"os"
	"syscall"
	"testing"

	"resonate/internal/engine/disk/changecheck"
	"resonate/watcher"
)

// mapByte maps the first byte of a file, for as long as done is not called.
func mapByte(t *testing.T, path string) (mapped []byte, done func()) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	mapped, err = syscall.Mmap(int(f.Fd()), 0, 1, syscall.PROT_WRITE, syscall.MAP_SHARED)
	f.Close()
	if err != nil {
		t.Fatal(err)
	}
	return mapped, func() {
		if err := syscall.Munmap(mapped); err != nil {
			t.Fatal(err)
		}
	}
}

// The file is written only through a memory map. The second write goes to a page that is already dirty, so it does not
// change the file's times.
func TestMappedWritesAreSentOnClose(t *testing.T) {
	needsLinux(t, "events for closed files")
	t.Parallel()
	a, b := startNode(t, "a", tree{"d/f": "0"}), startNode(t, "b", nil)
	connect(a, b)
	holds(t, tree{"d/f": "0"}, a, b)
	mapped, done := mapByte(t, a.path("d/f"))
	mapped[0] = '1'
	done()
	holds(t, tree{"d/f": "1"}, a, b)

	mapped, done = mapByte(t, a.path("d/f"))
	mapped[0] = '2'
	if err := a.wait("d/f", maxWait); err != nil {
		t.Fatal(err)
	}
	holds(t, tree{"d/f": "2"}, a, b)
	mapped[0] = '3'
	done()
	holds(t, tree{"d/f": "3"}, a, b)
}

// A write through a memory map must not wait behind the files that a walk has found. The node is receive-only, so the
// change stays held and the test can inspect it.
func TestMappedWritesAreReadAtOnce(t *testing.T) {
	needsLinux(t, "leases")
	t.Parallel()
	a := startReceiver(t, "a", tree{"f": "0"})
	until(t, "f is held", func() bool { return a.holdsFile("f", "0") })
	mapped, done := mapByte(t, a.path("f"))
	mapped[0] = '1'
	done()
	until(t, "f is held as it is now", func() bool { return a.holdsFile("f", "1") })
	a.inLoop(func(r *Replica) {
		if r.at("f").held.trigger == changecheck.ByScan {
			t.Error("it was read as what a scan has found")
		}
	})
}

// holdsFile tells whether a file with this content is held.
func (n *node) holdsFile(path, content string) (held bool) {
	n.inLoop(func(r *Replica) {
		h := r.at(path).held
		held = h != nil && h.attrs != nil && h.attrs.Content == file(content).Content
	})
	return held
}

// The file's stat is unchanged since that read, but the event may stand for its close too.
func TestEventRereadsAFileThatWasReadWhileOpen(t *testing.T) {
	t.Parallel()
	a := startNode(t, "a", tree{"f": "0"})
	holds(t, tree{"f": "0"}, a)
	a.comparedAll()
	read := a.filesRead()
	a.inLoop(func(r *Replica) {
		r.scanner.noteOpen("f", true)
		r.scanner.observe(watcher.Batch{Paths: []string{"f"}})
	})
	until(t, "it is read again", func() bool { return a.filesRead() > read })
}
