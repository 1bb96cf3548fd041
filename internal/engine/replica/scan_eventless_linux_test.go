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

// TestMappedWritesAreSentOnClose writes to a file through a memory map alone. The second write is to a page that the
// kernel has as written to already: it leaves no trace in the file's times.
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

// TestMappedWritesAreReadAtOnce has what was written through a memory map read like other changes, not after all that
// a scan has found. On a node that only receives, it is held, for the test to look at.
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

// TestReportedReadsWhatWasOpen has a file reported as written to that was read while somebody had it open for writing,
// and looks the same since: the report stands for the close of it, too.
func TestReportedReadsWhatWasOpen(t *testing.T) {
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
