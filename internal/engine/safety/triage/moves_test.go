package triage

import (
	"testing"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

func TestDeletedFileIsFoundUnderAnotherNameOnlyOnce(t *testing.T) {
	deleted, copied := index.Disk{Inode: 1, Size: 5, MTime: 9}, index.Disk{Inode: 2, Size: 5, MTime: 9}
	text, other, unread := merkle.Hash{1}, merkle.Hash{2}, merkle.Hash{}
	for _, row := range []struct {
		name        string
		disk        index.Disk
		content     merkle.Hash
		isNew, want bool
	}{
		{"another name", deleted, text, false, true},
		{"a copy", index.Disk{Inode: 2, Size: 5, MTime: 20}, text, true, true},
		{"an unread copy", copied, unread, true, true},
		{"an old duplicate", copied, text, false, false},
		{"an encrypted copy with the same size and date", copied, other, true, false},
	} {
		m := NewMoves()
		m.Add(row.disk, row.content, row.isNew)
		if got := m.Claim(deleted, text); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
		if m.Claim(index.Disk{Inode: 3, Size: 5, MTime: 9}, text) {
			t.Errorf("%s: it stands for a second deleted file", row.name)
		}
	}
}
