package check

import (
	"testing"

	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

func TestDiffers(t *testing.T) {
	info := safefs.Info{Kind: safefs.File, Mode: 0o644, Inode: 1, Size: 5, MTime: 7}
	edited, disk := info, folder.DiskOf(info)
	edited.MTime++
	e := &merkle.Entry{Kind: merkle.File, Size: 5}
	c := checker{moved: []string{"moved"}}
	for _, row := range []struct {
		name, want string
		it         Item
	}{
		{"as recorded", "", Item{Entry: e, Disk: disk, Info: info}},
		{"new file", "unknown", Item{Info: info}},
		{"ignored file", "", Item{Info: info, Ignored: true}},
		{"move that is not in the index", "", Item{Path: "moved/f", Info: info}},
		{"deleted", "missing", Item{Entry: e, Disk: disk}},
		{"edited", "changed", Item{Entry: e, Disk: disk, Info: edited}},
		{"entry without a record", "record", Item{Entry: e, Info: info}},
		{"damaged earlier", "content", Item{Entry: e, Disk: disk, Info: info, Suspect: true}},
	} {
		got := ""
		if f := c.differs(row.it); f != nil {
			got = f.what
		}
		if got != row.want {
			t.Errorf("%s: got %q, want %q", row.name, got, row.want)
		}
	}
}
