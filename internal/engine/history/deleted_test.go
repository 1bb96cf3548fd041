package history

import (
	"slices"
	"testing"
	"time"

	"resonate/internal/folder/audit"
	"resonate/merkle"
)

func TestDirectoryComesBackWithoutEarlierDeletions(t *testing.T) {
	p, now := &replayedLog{}, time.Now()
	for _, rec := range []audit.Record{
		{Path: "d", What: merkle.Dir}, {Path: "d/empty", What: merkle.Dir},
		{Path: "d/junk", What: merkle.File}, {Path: "d/work", What: merkle.File},
		{Path: "d/junk", What: merkle.Tombstone}, {Path: "d", What: merkle.Tombstone, Count: 3},
	} {
		now = now.Add(time.Hour)
		rec.Kind, rec.Time = audit.Published, now
		p.replay(&rec)
	}
	c := &chooser{only: pathSetOf(""), past: newRenames(p), onDisk: func(string) merkle.Kind { return 0 }, ignored: func(string, bool) bool { return false }}
	for named, want := range map[string][]string{"d": {"d", "d/empty", "d/work"}, "d/junk": {"d/junk"}} {
		var got []string
		for _, w := range restorationOfDeleted("", []string{named}).choose(c) {
			got = append(got, w.path)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", named, got, want)
		}
	}
}
