package node

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"resonate/internal/test/level"
	"resonate/internal/test/safety"
)

// TestDeviceLeavesAnOpenFile guards programs like SQLite, whose later commits go to a log beside the old name.
func TestDeviceLeavesAnOpenFile(t *testing.T) {
	level.Slow(t)
	t.Parallel()
	m := newMachine(t, "desktop", map[string]string{"f": "open", "other": "closed"})
	p := m.addPhone("phone", false)
	p.get("f")
	f, err := os.OpenFile(filepath.Join(m.dir, "f"), os.O_RDWR, 0)
	p.must(err)
	defer f.Close()
	for i, err := range []error{p.put("f", "new"), p.Remove("f"), p.PosixRename("other", "f"), p.PosixRename("f", "other"), p.Rename("f", "g")} {
		if err == nil {
			safety.Errorf(t, "change %d of an open file is not refused", i)
		}
	}
	m.wantListed("f=open other=closed")
	p.must(f.Close(), p.Rename("f", "g"))

	p.must(p.Mkdir("d"), p.put("d/x.db", "SQLite format 3\x00"+strings.Repeat("p", 496)))
	f, err = os.OpenFile(filepath.Join(m.dir, "d/x.db"), os.O_RDWR, 0)
	p.must(err)
	if p.Rename("d", "e") == nil {
		safety.Errorf(t, "the directory of an open database is renamed")
	}
	p.must(f.Close(), p.Rename("d", "e"))
}
