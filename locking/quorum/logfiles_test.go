package quorum

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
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
}
