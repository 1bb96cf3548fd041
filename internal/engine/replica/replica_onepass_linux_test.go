package replica

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"resonate/syncproto"
)

// SQLite writes its -shm file like that. Only the first write to a page sets the file's times.
func TestPassSendsAFileThatChangedThroughAMemoryMap(t *testing.T) {
	t.Parallel()
	scanned := strings.Repeat("1", 2*syncproto.MaxInline)
	pass, peer := newNode(t, "pass", tree{"dir/mapped": scanned}), startNode(t, "peer", nil)
	f, err := os.OpenFile(pass.path("dir/mapped"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	mapped, err := syscall.Mmap(int(f.Fd()), 0, len(scanned), syscall.PROT_WRITE, syscall.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Munmap(mapped)
	mapped[0] = '2'
	pass.runPass()
	mapped[0] = '3'
	connect(pass, peer)
	until(t, "the file as it is now", func() bool { return peer.has("dir/mapped", "3"+scanned[1:]) })
}
