package ctimecheck

import (
	"io/fs"
	"math"
	"testing"
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// The file d/s/f was recorded with the ctime 50, and the folder was scanned at 100.
func TestDifferenceWithoutANewCtimeLacksEvidence(t *testing.T) {
	type dirs = map[string]safefs.Info
	old, changed, other := safefs.Info{Inode: 1, CTime: 60}, safefs.Info{Inode: 1, CTime: 200}, safefs.Info{Inode: 2, CTime: 200}
	quiet := dirs{".": old, "d": old, "d/s": old}
	for name, row := range map[string]struct {
		found  int64 // the file's ctime; 0: it is missing
		dirs   dirs
		adjust func(*Guard)
		want   bool
	}{
		"an edit":                          {found: 200, dirs: quiet},
		"an older file":                    {found: 40, dirs: quiet, want: true},
		"an older file in a busy place":    {found: 40, dirs: dirs{".": changed, "d": changed, "d/s": changed}, want: true},
		"an older file of a renamed tree":  {found: 40, dirs: dirs{".": changed, "d": other, "d/s": old}},
		"a deletion":                       {dirs: dirs{".": old, "d": old, "d/s": changed}},
		"a deleted tree":                   {dirs: dirs{".": changed}},
		"a missing file":                   {dirs: dirs{".": changed, "d": changed, "d/s": old}, want: true},
		"a missing tree":                   {dirs: dirs{".": old}, want: true},
		"a file that a renamed tree lacks": {dirs: dirs{".": changed, "d": other, "d/s": old}},
		"a file that was moved away, and changed": {dirs: dirs{".": old, "d": old, "d/s": changed}, adjust: func(g *Guard) {
			g.Recorded = func(string) index.Disk { return index.Disk{Kind: merkle.File, Inode: 1, CTime: 300, Checked: 50} }
		}},
		"a file that a lazy node never had": {dirs: quiet, adjust: func(g *Guard) {
			g.Recorded = func(string) index.Disk { return index.Disk{Kind: merkle.File} }
		}},
		"a disk without ctimes":  {dirs: quiet, adjust: func(g *Guard) { g.Trusted = func() bool { return false } }},
		"a clock that went back": {dirs: quiet, adjust: func(g *Guard) { g.Scanned = math.MaxInt64 }},
		"a write that a power cut undid": {found: 40, dirs: quiet, adjust: func(g *Guard) {
			g.Crash = func() *index.Crash { return &index.Crash{Committed: 70} }
		}},
		"a scan whose findings wait": {dirs: dirs{".": changed}, adjust: func(g *Guard) { g.ScanEnded(time.Now(), 0) }},
		"a scan that was complete": {dirs: dirs{".": changed}, want: true, adjust: func(g *Guard) {
			g.ScanEnded(time.Now(), 0)
			g.Settled()
		}},
	} {
		g := &Guard{Scanned: 100, Trusted: func() bool { return true }, Crash: func() *index.Crash { return nil }}
		g.Recorded = func(string) index.Disk { return index.Disk{Kind: merkle.File, Inode: 1, CTime: 50} }
		g.Lstat = func(path string) (safefs.Info, error) {
			if info, ok := row.dirs[path]; ok {
				return info, nil
			}
			return safefs.Info{}, fs.ErrNotExist
		}
		if row.adjust != nil {
			row.adjust(g)
		}
		var found index.Disk
		if row.found != 0 {
			found = index.Disk{Kind: merkle.File, CTime: row.found}
		}
		if got := g.Lacks("d/s/f", found); got != row.want {
			t.Errorf("%s: got %v, want %v", name, got, row.want)
		}
	}
}
