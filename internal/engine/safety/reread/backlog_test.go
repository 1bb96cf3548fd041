package reread

import (
	"slices"
	"testing"
	"time"
)

func TestBacklogReadsTheNewestFirstAndKeepsItsPosition(t *testing.T) {
	q := newBacklog([]recordedFile{{"old", 1, 10}, {"newest", 3, 10}, {"large", 2, batchBytes}})
	check := func(position int64, batch ...string) {
		t.Helper()
		if got := q.batch(time.Now()); !slices.Equal(got, batch) {
			t.Errorf("batch: got %q, want %q", got, batch)
		}
		if got, left := q.position(); got != position || left != (len(batch) > 0) {
			t.Errorf("position: got %d, %v, want %d", got, left, position)
		}
	}
	check(3, "newest", "large")
	q.Remove("large") // out of order: the position stays
	check(3, "newest", "old")
	q.move("newest", "renamed")
	if q.Remove("newest") {
		t.Error("the old name of a renamed file is still queued")
	}
	check(3, "renamed", "old")
	q.Remove("renamed")
	check(1, "old")
	if p := q.progress(4, time.Now()); p.Files != 2 || p.FilesTotal != 3 || p.BytesTotal-p.Bytes != 6 {
		t.Errorf("progress: got %+v, want 2 of 3 files, and 6 bytes left", p)
	}
	q.Remove("old")
	check(0)
}
