package reconcile

import (
	"testing"

	"resonate/merkle"
)

func TestBroughtVersionGivesWay(t *testing.T) {
	newcomer, member := Author{Node: merkle.NodeID{1}, Stamp: 9}, Author{Node: merkle.NodeID{2}, Stamp: 1}
	text := func(content string, mode uint32, mtime int64) *merkle.Attributes {
		return &merkle.Attributes{Kind: merkle.File, Mode: mode, MTime: mtime, Size: int64(len(content)), Content: merkle.HashBlock([]byte(content))}
	}
	folders, dir := text("settings", 0o644, 1), &merkle.Attributes{Kind: merkle.Dir, Mode: 0o755}
	for _, row := range []struct {
		name         string
		mine, theirs *merkle.Attributes
		copied       bool
	}{
		{"a newer file", text("defaults", 0o644, 2), folders, true},
		{"another mode and date", text("settings", 0o700, 2), folders, false},
		{"an empty file", text("", 0o644, 2), folders, false},
		{"a file where the folder has an empty one", text("defaults", 0o644, 2), text("", 0o644, 1), true},
		{"a link", &merkle.Attributes{Kind: merkle.Symlink, Target: "x", MTime: 2}, folders, true},
		{"a file where the folder has a directory", folders, dir, true},
		{"a directory, which the caller renames", dir, folders, false},
	} {
		mine, theirs := Publish(nil, row.mine, newcomer), Publish(nil, row.theirs, member)
		f := Facts{Path: "f", Incoming: Incoming{Entry: theirs}, LocalState: LocalState{Synced: mine, FromJoiningNode: true}}
		want := Plan{Entry: theirs}
		if row.copied {
			want.Copy, want.CopyPath = mine, ConflictPath("f", mine)
		}
		if got := f.Plan(); got != want {
			t.Errorf("%s: got %+v, want %+v", row.name, got, want)
		}
	}
}
