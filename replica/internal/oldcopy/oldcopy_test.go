package oldcopy

import (
	"fmt"
	"strings"
	"testing"

	"resonate/index"
	"resonate/merkle"
)

func TestJudge(t *testing.T) {
	const backup, edit, restored, later = 10, 20, 30, 40 // times
	var (
		folder  = index.Mismatch{Kind: index.OldFolder, AsOf: backup, Restored: restored}
		undated = index.Mismatch{Kind: index.OldFolder, AsOf: backup, Restored: index.Undated}
		files   = index.Mismatch{Kind: index.OldFiles, AsOf: backup, Restored: restored}
		state   = index.Mismatch{Kind: index.OldState, AsOf: restored}
		disk    = index.Mismatch{Kind: index.NewDisk}
	)
	file := func(content string, mtime int64) *merkle.Attributes {
		return &merkle.Attributes{Kind: merkle.File, Content: merkle.HashBlock([]byte(content)), MTime: mtime}
	}
	old, current, edited := file("old", backup), file("current", edit), file("edited", later)
	for _, row := range []struct {
		name         string
		mismatch     index.Mismatch
		agreed, have *merkle.Attributes
		own          bool
		want         Verdict
	}{
		{"older version", folder, current, old, true, Outdated},
		{"made since", folder, current, nil, true, Outdated},
		{"missing, and older than the copy", folder, old, nil, false, Unclear},
		{"deleted since", folder, nil, old, false, Unclear},
		{"made after restoring", folder, nil, edited, false, Edit},
		{"edited after restoring", folder, old, edited, false, Edit},
		{"edited on both sides", folder, current, edited, false, Unclear},
		{"older metadata", folder, current, file("current", backup), false, Refit},
		{"no dates: other content", undated, old, edited, false, Unclear},
		{"no dates: unknown file", undated, nil, edited, false, Unclear},
		{"files alone: a peer's newer version", files, current, old, false, Outdated},
		{"files alone: this user's newer version", files, current, old, true, Unclear},
		{"files alone: an archive with fixed dates", files, old, file("other", backup), false, Edit},
		{"old state: synced since", state, old, current, false, Forgotten},
		{"old state: edited while stopped", state, old, edited, false, Edit},
		{"new disk: deleted", disk, current, nil, false, Edit},
		{"new disk: older version", disk, current, old, false, Unclear},
	} {
		d := Difference{Have: row.have, Own: row.own}
		if row.agreed != nil {
			d.Agreed, d.Newer = &merkle.Entry{Attributes: *row.agreed}, row.agreed.MTime > backup
		}
		if row.have != nil {
			d.Disk = index.Disk{MTime: row.have.MTime, CTime: row.have.MTime}
		}
		if got := Judge(row.mismatch, d); got != row.want {
			t.Errorf("%s: got verdict %d, want %d", row.name, got, row.want)
		}
	}
}

func FuzzGeneration(f *testing.F) {
	f.Add(fmt.Sprintf(generationFormat, 8, 1<<60, 0, 19))
	f.Add("1 -2")
	f.Fuzz(func(t *testing.T, text string) {
		g, inode, err := parse(strings.NewReader(text))
		if err != nil {
			return
		}
		again, inodeAgain, err := parse(strings.NewReader(fmt.Sprintf(generationFormat, g.Number, g.Time, g.Synced, inode)))
		if err != nil || again != g || inodeAgain != inode {
			t.Errorf("got %+v, %d, %v, want %+v, %d", again, inodeAgain, err, g, inode)
		}
	})
}
