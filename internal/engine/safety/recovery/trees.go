package recovery

import (
	"slices"
	"strings"

	"resonate/internal/engine/state/auditlog"
	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/historydir"
	"resonate/internal/folder/historyname"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/pkg/fs/safefs"
)

// This file recovers the intents of moves and of recursive deletions. An "announced" one was made by a user here, and
// logged before the peers were told. recovery.go describes the whole.

// whereNow returns the current name of path, after the moves among later.
func (r *run) whereNow(path string, later []index.Intent) string {
	for n, i := range later {
		if !intent.KindOf(i).IsMove() || folder.Allowed(i.Path) != nil || !folder.Below(i.From)(path) {
			continue
		}
		info, err := r.root.Lstat(r.whereNow(i.Path, later[n+1:]))
		if err == nil && r.resembles(i.Disk, info) {
			path = i.Path + path[len(i.From):]
		}
	}
	return path
}

// replacedByMove reports whether the file that info describes was moved to path by one of intents, while the index
// still has another file there. A move needs a free name, so that other file must have been deleted.
func (r *run) replacedByMove(path string, info safefs.Info, intents []index.Intent) bool {
	return !r.resembles(r.Catalog.CurrentDisk(path), info) && slices.ContainsFunc(intents, func(i index.Intent) bool {
		return i.Path == path && intent.KindOf(i).IsMove() && r.resembles(i.Disk, info)
	})
}

// recoverMove applies a move to the tree if it has happened on disk.
func (r *run) recoverMove(i index.Intent, info safefs.Info) {
	if r.finishCaseRename(i) {
		info, _ = r.root.Lstat(i.Path)
	}
	alike := folder.KindOf(info.Kind) == i.Disk.Kind && info.Size == i.Disk.Size && info.MTime == i.Disk.MTime
	arrived := info.Kind != 0 && (r.resembles(i.Disk, info) || r.Unclean && alike) // a backup has other inodes
	old, err := r.root.Lstat(i.From)
	reused := err == nil && info.Kind == safefs.Dir && r.resembles(i.Disk, info) && !r.resembles(i.Disk, old)
	if arrived && folder.Absent(err) || reused {
		r.enterMove(i)
	}
}

// recoverAnnouncedMove applies a user's move to the tree. After a loss of power the disk has to confirm it.
func (r *run) recoverAnnouncedMove(i index.Intent, info safefs.Info) {
	if r.Unclean {
		r.recoverMove(i, info)
	} else {
		r.enterMove(i)
	}
}

// enterMove applies a move to the tree, unless the index has it already.
func (r *run) enterMove(i index.Intent) {
	if folder.Allowed(i.From) != nil || !r.tree.Get(i.From).Live() || r.tree.Get(i.Path).Live() {
		return
	}
	from := r.Catalog.CurrentDisk(i.From)
	unnumbered := isFileOrLink(from.Kind) && from.Inode == 0 // recovery after a power loss records no inode
	if r.isRecorded(i, i.From) || unnumbered && samefile.Alike(from, i.Disk) {
		r.Host.Moved(i.From, i.Path, r.moverOf(i), i.Note)
		r.Journal.Recovered(i.Path, i.From, i.Entry)
	}
}

// moverOf returns the author of a move. After a power loss, the tree may lack versions that this node had sent before
// its own move. The author is then marked as uncertain, so that the moved entries cannot displace those versions.
func (r *run) moverOf(i index.Intent) reconcile.Author {
	by := lostversions.AuthorOf(i.Entry.Version)
	if r.Unclean && intent.KindOf(i) == intent.KindAnnouncedMove {
		by.Uncertain = reconcile.Uncertainty{First: by.Stamp}
	}
	return by
}

// finishCaseRename completes an interrupted move through a temporary name. It reports whether i is such a move.
func (r *run) finishCaseRename(i index.Intent) bool {
	if i.Temp == "" {
		return false
	}
	if info, err := r.root.Lstat(i.Temp); err == nil && r.same(i.Disk, info) != samefile.No {
		if err := r.place.Rename("recover.respell", i.Temp, i.Path); err != nil {
			r.Log.Warn("cannot complete a move", "from", i.From, "to", i.Path, "cause", err)
		}
	}
	return true
}

// recoverRemoveTree applies a recursive deletion to the tree if it has happened on disk.
func (r *run) recoverRemoveTree(i index.Intent, info safefs.Info) {
	if !strings.HasPrefix(i.Temp, folder.HistoryDir+"/") {
		return
	}
	away := historydir.KeptPath(i.Path, historydir.KeptTime(i.Temp)) // a migration may have renamed its directory
	if info, err := r.root.Lstat(away); err != nil || r.same(i.Disk, info) == samefile.No {
		return
	}
	if info.Kind != 0 { // its name is in use again
		r.History.AddTree(away)
		return
	}
	// A kill may have come before the check that finds a user's write. After a power loss the records prove nothing.
	unchecked := !r.Unclean && r.tree.Get(i.Path).Live() && !historyname.IsRenaming(r.root, away)
	written := unchecked && !r.Host.MatchesRecords(i.Path, away)
	if !written || r.Host.InWritable(i.Path, func() error { return r.place.Rename("recover.back", away, i.Path) }) != nil {
		r.History.AddTree(away)
		r.enterRemoval(i)
	}
}

// recoverAnnouncedRemoval applies a user's recursive deletion to the tree. After a loss of power the scan decides.
func (r *run) recoverAnnouncedRemoval(i index.Intent) {
	if !r.Unclean {
		r.enterRemoval(i)
	}
}

// enterRemoval applies a recursive deletion to the tree, unless the index has it already.
func (r *run) enterRemoval(i index.Intent) {
	if r.tree.Get(i.Path).Live() && r.isRecorded(i, i.Path) {
		rec := auditlog.RecordOf(audit.Recovered, i.Path, i.Entry)
		rec.Count = uint64(r.Host.Removed(i.Path, lostversions.AuthorOf(i.Entry.Version))) // so a restore finds its files deleted
		r.Journal.Add(rec)
	}
}
