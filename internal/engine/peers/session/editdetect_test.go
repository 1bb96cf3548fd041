package session

import (
	"fmt"
	"testing"
	"time"
)

func TestChangeIsAnEditUnlessItsGroupIsBusy(t *testing.T) {
	type note struct {
		path string // %d is the number of the round
		kind ChangeKind
	}
	photos := []note{{"docs/%d.jpg", NewFile}}
	archive := []note{{"docs/src/%d", NewDir}, {"docs/src/%d/f", NewFile}}
	for _, row := range []struct {
		name  string
		bulk  []note
		pause time.Duration
		then  note
		edit  bool
	}{
		{"one more photo", photos, 0, note{"docs/x.jpg", NewFile}, false},
		{"a document beside the photos", photos, 0, note{"docs/report", Changed}, true},
		{"a new document elsewhere", photos, 0, note{"report", NewFile}, true},
		{"a new document after the photos", photos, 2 * editWindow, note{"docs/report", NewFile}, true},
		{"a file deep in an archive", archive, 0, note{"docs/src/7/g", NewFile}, false},
		{"a new document beside an archive", archive, 0, note{"docs/report", NewFile}, true},
		{"a file in one of many new directories", []note{{"%d", NewDir}}, 0, note{"99/f", NewFile}, false},
		{"one of many rewritten files", []note{{"docs/%d", Changed}}, 0, note{"docs/x", Changed}, false},
		{"a document beside a busy log", nil, 0, note{"docs/report", Changed}, true},
	} {
		var c RecentChanges
		now := time.Now()
		c.Note("docs/src", NewDir, now)
		for i := range 100 {
			now = now.Add(10 * time.Millisecond)
			c.Note("docs/log", Changed, now)
			for _, n := range row.bulk {
				c.Note(fmt.Sprintf(n.path, i), n.kind, now)
			}
		}
		if got := c.Note(row.then.path, row.then.kind, now.Add(row.pause)); got != row.edit {
			t.Errorf("%s: got edit %v, want %v", row.name, got, row.edit)
		}
	}
}

func TestIdleGroupsAreDropped(t *testing.T) {
	var c RecentChanges
	now := time.Now()
	for i := range 100 {
		c.Note(fmt.Sprint(i, "/f"), Changed, now)
	}
	if c.Note("f", Changed, now.Add(2*groupLife)); len(c.groups) != 1 {
		t.Errorf("got %d groups, want that of the last change", len(c.groups))
	}
}
