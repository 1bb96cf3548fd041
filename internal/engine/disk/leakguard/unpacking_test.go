package leakguard

import (
	"testing"
	"time"

	"resonate/merkle"
)

func TestWhatWaits(t *testing.T) {
	now := time.Unix(1e9, 0)
	old := now.Add(-time.Hour)
	for _, row := range []struct {
		name, path   string
		mtime, ctime time.Time
		waits        bool
	}{
		{"a note", "note", now, now, false},
		{"a note that is found late", "note", old, old, false},
		{"a file of an archive", ".env", old, now, true},
		{"a file in a new directory", "new/.env", now, now, true},
	} {
		w := UnpackWaits{Tree: new(merkle.Tree), Applies: func(string) bool { return true }}
		w.Note("photos/1", &merkle.Attributes{Kind: merkle.File}, 0, now)
		w.Note(row.path, &merkle.Attributes{Kind: merkle.File, MTime: row.mtime.UnixNano()}, row.ctime.UnixNano(), now)
		if got := w.Left(row.path, now) > 0; got != row.waits {
			t.Errorf("%s waits: got %v, want %v", row.name, got, row.waits)
		}
		if w.EndWaits(row.path, now); w.Left(row.path, now) > 0 || !w.Any(now) {
			t.Errorf("%s: the end of its wait has not ended it, or has ended that of the photos", row.name)
		}
	}
}
