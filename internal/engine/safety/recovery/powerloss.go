package recovery

import (
	"slices"

	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file loads the logged state after a power loss, when the folder may be older than the log. It takes the place of
// replay in log.go.

// replayProved loads the newest logged state of each path that the disk confirms.
func (r *run) replayProved(intents []index.Intent) {
	states := slices.DeleteFunc(slices.Clone(intents), func(i index.Intent) bool {
		return !intent.KindOf(i).HasRecord() || i.Known.Entry == nil || folder.Allowed(i.Path) != nil
	})
	done, lost := make(map[string]bool), r.lostAfterRename(states)
	for n, i := range slices.Backward(states) {
		if saved, ok := lost[i.Path]; done[i.Path] || ok && n > saved {
			continue
		}
		e, mine := i.Known.Entry, r.tree.Get(i.Path)
		if mine != nil && !e.Version.Vector.Covers(mine.Version.Vector) {
			continue
		}
		// If a move has survived on disk, recoverMove has put its note into the tree. Otherwise the note is skipped.
		// The logged note replaces the recovered one, because only it covers the uncommitted edits from before the
		// move.
		if n := reconcile.ParseNote(i.Path, e); n != nil && !n.Withdrawn() && mine == nil {
			continue
		}
		if r.isConfirmed(i) {
			r.loadLogged(i)
			done[i.Path] = true
		}
	}
}

// isConfirmed reports whether a path is on the disk as it was logged.
func (r *run) isConfirmed(i index.Intent) bool {
	disk := i.Known.Disk
	info, err := r.root.Lstat(i.Path)
	if err != nil {
		return folder.Absent(err) && (disk.Kind == 0 || i.Known.Unwanted == r.Deletion)
	}
	disk.Inode = info.Inode // a restored backup has other inodes
	return folder.SameDisk(disk, info) && r.holdsEntry(i.Path, info, i.Known.Entry)
}

// lostAfterRename finds the files that were saved here and then renamed, and whose content the power loss has
// destroyed. It returns their old names, each with the position of the save in states.
//
// A peer may have the only copy under the old name, and the later logged states of that name would replace it there. So
// they are not loaded. The scan publishes the path instead, with a version that cannot displace lost ones (see package
// lostversions).
func (r *run) lostAfterRename(states []index.Intent) map[string]int {
	newest, saves := make(map[string]int), make(map[merkle.Hash][]int)
	for n, i := range states {
		newest[i.Path] = n
		if e := i.Known.Entry; e.Kind == merkle.File && e.Size > 0 && e.Version.Author == r.self {
			saves[e.Content] = append(saves[e.Content], n)
		}
	}
	lost := make(map[string]int)
	for _, list := range saves {
		n := list[len(list)-1]
		last := states[n]
		before := slices.DeleteFunc(list, func(k int) bool { return states[k].Path == last.Path })
		if len(before) == 0 || newest[last.Path] != n || r.isConfirmed(last) {
			continue
		}
		for _, k := range before {
			if first, ok := lost[states[k].Path]; !ok || k < first {
				lost[states[k].Path] = k
			}
		}
	}
	return lost
}
