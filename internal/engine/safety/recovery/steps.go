package recovery

import (
	"resonate/internal/control"
	"resonate/internal/engine/disk/metadata"
	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file recovers the intents that give one path a new version. Each function decides from the disk whether the step
// has happened, and info describes what is at the path now. recovery.go describes the whole.

func (r *run) recoverPut(i index.Intent, info safefs.Info) { r.endStep(i, info, r.wasPut(i, info)) }

func (r *run) recoverDelete(i index.Intent, info safefs.Info, later []index.Intent) {
	r.endStep(i, info, info.Kind == 0 || r.replacedByMove(i.Path, info, later))
}

func (r *run) recoverMetadata(i index.Intent, info safefs.Info) {
	if r.isHalfway(i, info) || r.wasPut(i, info) {
		r.recoverEntry(i, info)
	}
}

// recoverDir completes a directory. This intent is logged after the removal of a file that was at its path.
func (r *run) recoverDir(i index.Intent, info safefs.Info) {
	if info.Kind == 0 && isFileOrLink(r.Catalog.CurrentDisk(i.Path).Kind) {
		info = r.makeDir(i)
	}
	r.recoverClearDir(i, info)
	r.endStep(i, info, info.Kind == safefs.Dir)
}

// recoverClearFile recovers the replacement of a file by a directory. If the file is already in the history or a
// conflict copy, it creates the directory. If the file is still under its temporary name, it moves it back.
func (r *run) recoverClearFile(i index.Intent, info safefs.Info) {
	before := r.Catalog.CurrentDisk(i.Path)
	if info.Kind == 0 && isFileOrLink(before.Kind) && r.wasKept(i, before) {
		info = r.makeDir(i)
	}
	if info.Kind == 0 && before.Kind != 0 {
		if r.isDisplaced(i, before, i.Temp) && r.place.Rename("recover.back", i.Temp, i.Path) == nil {
			return
		}
	}
	r.endStep(i, info, info.Kind == safefs.Dir)
}

// recoverClearDir recreates a directory that was removed to make room for a file which never arrived.
func (r *run) recoverClearDir(i index.Intent, info safefs.Info) {
	before := r.Catalog.CurrentDisk(i.Path)
	if info.Kind != 0 || before.Kind != merkle.Dir {
		return
	}
	disk, err := RemakeDir(r.Folder, r.place, i.Path, before, r.tree.Get(i.Path))
	if disk.Kind != 0 {
		r.Records.SetDisk(i.Path, disk, nil)
	}
	if err != nil { // the scan then finds a deletion
		r.Log.Debug("cannot recreate a directory", "path", i.Path, "cause", err)
	}
}

// endStep finishes an intent. If its change has reached the disk, its version enters the tree, with its conflict copy.
// In any case it disposes of the intent's temporary file.
func (r *run) endStep(i index.Intent, info safefs.Info, happened bool) {
	before, mine, rec := r.Catalog.CurrentDisk(i.Path), r.tree.Get(i.Path), r.Catalog.Record(i.Path)
	suspect := rec != nil && rec.Suspect
	if happened {
		r.recoverEntry(i, info)
	}
	if err := r.recoverTemp(i, before, suspect); err != nil {
		r.Temps.RetryNext(i.Temp, i.Path)
	}
	if happened {
		r.recoverCopy(i, mine, before)
	}
}

func isFileOrLink(k merkle.Kind) bool { return k == merkle.File || k == merkle.Symlink }

// makeDir creates the directory of an intent. It returns zero if it cannot.
func (r *run) makeDir(i index.Intent) (info safefs.Info) {
	goal := metadata.LimitAgain(r.Folder, r.Catalog, i.Path, i.Entry, index.Disk{})
	if r.place.AddDir("recover.mkdir", i.Path, r.Folder.ModeFor(&goal.Attributes)) == nil {
		info, _ = r.root.Lstat(i.Path)
	}
	return info
}

// wasKept reports whether the file that was at an intent's path is in the history or a conflict copy. If a user had
// removed it, it would be in neither.
func (r *run) wasKept(i index.Intent, before index.Disk) bool {
	found := false
	err := r.History.Kept(i.Path, func(k control.HistoryVersion) error {
		found = found || k.Path == i.Path && r.isDisplaced(i, before, k.File)
		return nil
	})
	if folder.Allowed(i.Kept) == nil {
		found = found || r.isDisplaced(i, before, i.Kept)
	}
	return found && err == nil
}

// wasPut reports whether info describes the file or symlink that an intent was to put in place. After an unclean boot
// the content decides if the inode differs: a restored backup has other inodes.
func (r *run) wasPut(i index.Intent, info safefs.Info) bool {
	match := r.same(i.Disk, info)
	switch {
	case folder.KindOf(info.Kind) != i.Entry.Kind, match == samefile.No && !r.Unclean:
		return false
	case i.Temp == "": // only its metadata were to change
		return info.Size == i.Disk.Size && r.Host.KeepsMTime(folder.DiskOf(info), i.Entry) && info.Mode == i.Disk.Mode
	}
	if match != samefile.Yes {
		return info.MTime == i.Disk.MTime && r.holdsEntry(i.Path, info, i.Entry)
	}
	now := folder.DiskOf(info)
	reused := r.Folder.Same(i.Disk, i.Path, now) == samefile.No // the temporary file may have been removed
	return !reused && r.hasLeft(i) || samefile.Alike(i.Disk, now)
}

// holdsEntry reports whether the path that info describes has the kind and the content of e.
func (r *run) holdsEntry(path string, info safefs.Info, e *merkle.Entry) bool {
	switch {
	case folder.KindOf(info.Kind) != e.Kind:
		return false
	case e.Kind == merkle.Symlink:
		target, err := r.root.Readlink(path)
		return err == nil && target == e.Target
	case e.Kind == merkle.File && info.Size == e.Size:
		content, _, err := r.Folder.ContentOf(path, nil)
		return err == nil && content == e.Content
	}
	return e.IsDir()
}

// hasLeft reports whether the incoming file of an intent is no longer under its temporary name. If so, it was put in
// place, whatever has been written to it since.
func (r *run) hasLeft(i index.Intent) bool {
	info, err := r.root.Lstat(i.Temp)
	return folder.Absent(err) || err == nil && r.same(i.Disk, info) != samefile.Yes
}

// recoverEntry adds the outcome of a swap to the tree, unless the index has something newer.
func (r *run) recoverEntry(i index.Intent, info safefs.Info) {
	mine := r.tree.Get(i.Path)
	plan := reconcile.Merge(i.Path, mine, i.Entry)
	if plan.Entry == nil && (mine == nil || mine.Hash() != i.Entry.Hash()) {
		return
	}
	if plan.Entry != nil {
		r.Journal.Recovered(i.Path, "", i.Entry)
		r.Records.PutEntry(i.Path, i.Entry)
		r.Catalog.NoteStamps(i.Entry.Version.Vector)
	}
	switch i.Entry.Kind {
	case merkle.Tombstone:
		r.Records.DropDisk(i.Path)
	case merkle.Dir:
		r.Records.SetDisk(i.Path, r.inherit(i.Path, i.Entry, r.finishMetadata(i, info, mine)), nil)
	default:
		r.recordFile(i, info, mine)
	}
	r.Catalog.EnsureRecord(i.Path).SetDirMTime(i.Hint)
	r.Catalog.RecordChanged(i.Path)
}

// recordFile records the file or symlink that an intent has left. mine is its entry in the index.
func (r *run) recordFile(i index.Intent, info safefs.Info, mine *merkle.Entry) {
	blocks := i.Blocks
	if i.Temp != "" { // it arrived with all its metadata
		if blocks == nil {
			blocks = merkle.BlockList{}
		}
		r.Records.SetDisk(i.Path, r.inherit(i.Path, i.Entry, r.Folder.AfterMove(i.Disk, info)), blocks)
	} else {
		if len(blocks) == 0 || blocks.Root() != i.Entry.Content { // the content is as before
			blocks = r.Catalog.EnsureRecord(i.Path).Blocks()
		}
		before := r.Catalog.CurrentDisk(i.Path)
		r.Records.SetDisk(i.Path, r.finishMetadata(i, info, mine), blocks)
		r.Records.RecordOtherNames(i.Path, before) // the scan checks the names that this skips
	}
	if r.Unclean {
		r.Catalog.Record(i.Path).MarkForReread(catalog.Damaged) // earlier releases renamed it before it was on the disk
	}
}

// recoverCopy adds the conflict copy that a swap has left to the tree. A scan would treat it as a new local file. loser
// is the path's previous entry.
func (r *run) recoverCopy(i index.Intent, loser *merkle.Entry, before index.Disk) {
	if folder.Allowed(i.Kept) != nil || !loser.Live() || reconcile.ConflictPath(i.Path, loser) != i.Kept || r.tree.Get(i.Kept) != nil {
		return
	}
	if !r.isDisplaced(i, before, i.Kept) {
		return
	}
	r.Journal.Recovered(i.Kept, "", loser)
	r.Records.PutEntry(i.Kept, loser)
	r.Records.SetDisk(i.Kept, before, nil)
}
