package lostversions

import (
	"os"
	"path/filepath"
	"testing"

	"resonate/merkle"
)

func TestLimitOutlastsARestartButNoSession(t *testing.T) {
	dir := t.TempDir()
	LoadSentLimit(dir, 1).Keep()
	l := LoadSentLimit(dir, 5)
	if got := l.Heard(merkle.NodeID{}, nil); got != 1 {
		t.Errorf("after a restart: got %d, want 1", got)
	}
	if err := l.Raise(6); err != nil {
		t.Fatal(err)
	}
	if got := LoadSentLimit(dir, 9).Heard(merkle.NodeID{}, nil); got != 9 {
		t.Errorf("after a crash in a session: got %d, want 9", got)
	}
}

// Earlier releases wrote a bare number, which did not cover their uploads to a store.
func TestLimitOfAnEarlierReleaseIsReplaced(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "shown"), []byte("1"), 0o600); err != nil {
		t.Fatal(err)
	}
	LoadSentLimit(dir, 5).Keep()
	if got := LoadSentLimit(dir, 9).Heard(merkle.NodeID{}, nil); got != 5 {
		t.Errorf("got %d, want 5, the last stamp at the upgrade", got)
	}
}
