package lineage

import "testing"

func TestLimitOutlastsARestartButNoSession(t *testing.T) {
	dir := t.TempDir()
	LoadSentLimit(dir, 1).Keep()
	l := LoadSentLimit(dir, 5)
	if got := l.Keep(); got != 1 {
		t.Errorf("after a restart: got %d, want 1", got)
	}
	if err := l.Raise(6); err != nil {
		t.Fatal(err)
	}
	if got := LoadSentLimit(dir, 9).Keep(); got != 9 {
		t.Errorf("after a crash in a session: got %d, want 9", got)
	}
}
