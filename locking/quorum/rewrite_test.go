package quorum

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// TestAFailedWriteIsWrittenAgain fails a write to the log, which a disk reports only once, and reopens the log. The
// data that it then reads may be only in memory.
func TestAFailedWriteIsWrittenAgain(t *testing.T) {
	dir, failing := filepath.Join(t.TempDir(), "log"), false
	fault := func(op string) error {
		if failing && op == "append entries" {
			return syscall.EIO
		}
		return nil
	}
	open := func() *store {
		t.Helper()
		s, err := openStore(dir, hclog.NewNullLogger(), fault, func() {})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	// written reports whether opening the log, after do, writes to the file with the votes, and the entries.
	written := func(do func(s *store)) bool {
		t.Helper()
		s := open()
		do(s)
		if err := s.close(); err != nil {
			t.Fatal(err)
		}
		segments, _ := filepath.Glob(filepath.Join(dir, "*.wal"))
		old := time.Unix(1_700_000_000, 0)
		for _, name := range append(segments, filepath.Join(dir, votesFile)) {
			if err := os.Chtimes(name, old, old); err != nil {
				t.Fatal(err)
			}
		}
		s = open()
		defer s.close()
		info, err := os.Stat(segments[0])
		if err != nil {
			t.Fatal(err)
		}
		var l raft.Log
		if err := s.GetLog(1, &l); err != nil || string(l.Data) != "one" {
			t.Errorf("the first entry is %q, %v", l.Data, err)
		}
		return !info.ModTime().Equal(old)
	}
	entry := func(s *store, index uint64, data string) error {
		return s.StoreLog(&raft.Log{Index: index, Term: 1, Data: []byte(data), AppendedAt: time.Now()})
	}
	if written(func(s *store) {
		if err := entry(s, 1, "one"); err != nil {
			t.Fatal(err)
		}
	}) {
		t.Error("a log that was closed in good order is written again")
	}
	if !written(func(s *store) {
		failing = true
		if err := entry(s, 2, "two"); err == nil {
			t.Error("the write did not fail")
		}
		failing = false
	}) {
		t.Error("after a failed write, the log is taken for written")
	}
	if written(func(*store) {}) {
		t.Error("the log is written again once more")
	}
}
