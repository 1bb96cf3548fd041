package doclocks

import (
	"slices"
	"time"

	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// UnlockedRenames finds the renames that this node must undo after a partition: it has renamed a file without a lock,
// while another node had the file locked. The holder restores the old name, the replica reports that with Kept, and
// TakeKept says where the file is here. It belongs to the replica's loop.
type UnlockedRenames struct {
	Own func() []*reconcile.MoveNote // the notes of this node's renames

	kept  map[string]bool       // the old names that a lock's holder has restored
	last  time.Time             // when the last restored name was announced
	notes []*reconcile.MoveNote // this node's renames at the first restored name; they may expire later
}

func nameAfter(n *reconcile.MoveNote, path string) string {
	if folder.Below(n.From)(path) {
		return n.NewName(path)
	}
	return path
}

// Kept records that the holder of a lock has restored a path that this node has deleted, perhaps by a rename.
func (u *UnlockedRenames) Kept(path string, now time.Time) {
	if u.kept == nil {
		u.kept, u.notes = make(map[string]bool), u.Own()
	}
	u.kept[path], u.last = true, now
}

// renames returns the renames that were made without a lock, the oldest first.
func (u *UnlockedRenames) renames() []*reconcile.MoveNote {
	list := slices.DeleteFunc(slices.Concat(u.notes, u.Own()), func(n *reconcile.MoveNote) bool {
		return n.By.Token != (merkle.Token{}) || n.Kind == reconcile.FormerName
	})
	slices.SortFunc(list, reconcile.CompareNotes)
	return slices.CompactFunc(list, func(a, b *reconcile.MoveNote) bool { return a.Path == b.Path })
}

// KeptSince returns when a lock's holder last restored a path that this node had deleted. It is zero if TakeKept has
// been called since.
func (u *UnlockedRenames) KeptSince() time.Time { return u.last }

// TakeKept returns the renames to undo, as pairs of the old and the current name, and forgets the paths that lock
// holders have restored. An old name can appear several times, if it was restored and renamed again. Directories come
// before their contents.
func (u *UnlockedRenames) TakeKept() (moved [][2]string) {
	renames := u.renames()
	for path := range u.kept {
		for i, r := range renames {
			if nameAfter(r, path) == path {
				continue
			}
			// The file may have been renamed by itself as well, later or with another directory.
			for _, from := range []string{r.From, path} {
				to := from
				for _, later := range renames[i:] {
					to = nameAfter(later, to)
				}
				if to != from {
					moved = append(moved, [2]string{from, to})
				}
			}
		}
	}
	slices.SortFunc(moved, func(a, b [2]string) int { return slices.Compare(a[:], b[:]) })
	u.kept, u.notes, u.last = nil, nil, time.Time{}
	return slices.Compact(moved)
}
