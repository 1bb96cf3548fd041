package quorum

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// A write to a hole or behind the end would need the journal of the file system.
func TestLogFileIsFilledWithZeros(t *testing.T) {
	dir := t.TempDir()
	f, err := logFiles{}.Create(dir, "1.wal", segmentSize)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if _, err := (logFiles{}).Create(dir, "1.wal", segmentSize); err == nil {
		t.Error("an existing file was created again")
	}
	data, err := os.ReadFile(filepath.Join(dir, "1.wal"))
	if err != nil || !bytes.Equal(data, make([]byte, segmentSize)) {
		t.Errorf("got %d bytes, %v, want %d zeros", len(data), err, segmentSize)
	}
	plain := filepath.Join(dir, "plain") // some file systems store zeros as holes in any case
	if err := os.WriteFile(plain, data, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, want := firstHole(t, filepath.Join(dir, "1.wal")), firstHole(t, plain); got != want {
		t.Errorf("the first hole is at %d, want %d", got, want)
	}
}

func firstHole(t *testing.T, name string) int64 {
	t.Helper()
	f, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		t.Fatal(err)
	}
	at, err := f.Seek(0, unix.SEEK_HOLE)
	if err != nil {
		t.Fatal(err)
	}
	return at
}
