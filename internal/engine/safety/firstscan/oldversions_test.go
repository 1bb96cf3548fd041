package firstscan

import (
	"testing"
	"time"

	"resonate/merkle"
)

func TestOnlyAnEarlierContentWithItsDateHasGoneBack(t *testing.T) {
	const second, monday, tuesday = int64(time.Second), int64(24 * time.Hour), int64(48 * time.Hour)
	old, synced := merkle.Hash{1}, merkle.Hash{2}
	first := version{merkle.File, short(old), monday + second/3, monday + second}
	undated := version{merkle.File, short(old), 0, first.logged}
	last := version{merkle.File, short(synced), tuesday, tuesday}
	for _, row := range []struct {
		name  string
		mtime int64
		had   []version
		want  bool
	}{
		{"content and date", first.mtime, []version{first, last}, true},
		{"a date that tar has rounded", monday, []version{first, last}, true},
		{"an undone edit", tuesday + second, []version{first, last}, false},
		{"another old date", first.mtime - second, []version{first, last}, false},
		{"the date of another content", tuesday, []version{first, last}, false},
		{"a version after the synced one", first.mtime, []version{last, first}, false},
		{"logged without a date, and no newer", first.mtime, []version{undated, last}, true},
		{"logged without a date, and undone", tuesday + second, []version{undated, last}, false},
	} {
		f := File{Content: old, mtime: row.mtime, synced: synced}
		if got := f.predatesSynced(row.had); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}
