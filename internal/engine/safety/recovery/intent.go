package recovery

import (
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file dispatches each intent by its kind, and recovers the small kinds itself. steps.go and trees.go have the
// others, and recovery.go describes the whole.

// recoverIntent completes or undoes one intent. later are the intents that follow it.
func (r *run) recoverIntent(i index.Intent, later []index.Intent) error {
	if folder.Allowed(i.Path) != nil {
		return nil
	}
	switch kind := intent.KindOf(i); kind {
	case intent.KindImpliedDir:
		r.recoverImpliedDir(i)
	case intent.KindEvict:
		r.recoverEvict(i)
	case intent.KindBatchPart:
		r.recoverBatchPart(i)
	case intent.KindRecord, intent.KindSeen, intent.KindVoid, intent.KindUnknown: // see replay and withoutVoid
	default:
		now := r.whereNow(i.Path, later)
		info, err := r.root.Lstat(now)
		if now != i.Path && r.tree.Get(now).Live() && !r.replacedByMove(now, info, later) {
			return nil // the move is in the index already, and so is what came before
		}
		if err = folder.IgnoreMissing(err); err != nil {
			return err
		}
		r.recoverAt(kind, i, now, info, later)
	}
	return nil
}

// recoverAt recovers an intent of a kind whose path a later intent may have renamed. now is the current path, and info
// describes the file there.
func (r *run) recoverAt(kind intent.Kind, i index.Intent, now string, info safefs.Info, later []index.Intent) {
	switch kind {
	case intent.KindPut:
		r.recoverPut(i, info)
	case intent.KindMetadata:
		r.recoverMetadata(i, info)
	case intent.KindDir:
		r.recoverDir(i, info)
	case intent.KindDelete:
		r.recoverDelete(i, info, later)
	case intent.KindClearFile:
		r.recoverClearFile(i, info)
	case intent.KindClearDir:
		r.recoverClearDir(i, info)
	case intent.KindWritable:
		r.recoverWritable(i, now, info)
	case intent.KindSetAside:
		r.recoverSetAside(i, info)
	case intent.KindMove:
		r.recoverMove(i, info)
	case intent.KindAnnouncedMove:
		r.recoverAnnouncedMove(i, info)
	case intent.KindRemoveTree:
		r.recoverRemoveTree(i, info)
	case intent.KindAnnouncedRemoval:
		r.recoverAnnouncedRemoval(i)
	case intent.KindPublished:
		r.recoverPublished(i, info)
	}
}

// recoverImpliedDir records an implied directory that was created, so that it does not look like a user's.
func (r *run) recoverImpliedDir(i index.Intent) {
	if r.Catalog.LastDisk(i.Path).Kind != 0 || r.tree.Get(i.Path).Live() {
		return
	}
	if disk := r.Folder.DiskAt(i.Path); disk.Kind == merkle.Dir {
		r.Records.SetDisk(i.Path, r.inherit(i.Path, new(merkle.Entry), disk), nil)
	}
}

// recoverEvict restores the record of a file if the crash came before its eviction.
func (r *run) recoverEvict(i index.Intent) {
	recordedAbsent := merkle.SameEntry(r.tree.Get(i.Path), i.Known.Entry) && r.Catalog.LastDisk(i.Path).Kind == 0
	if recordedAbsent && r.Folder.DiskAt(i.Path).Kind != 0 {
		r.Records.SetDisk(i.Path, i.Disk, merkle.BlockList{})
	}
}

// recoverBatchPart handles one of several files that are applied together. It adds the file to the tree if it is
// already in place, because a power loss may have lost the intent of its own swap. Host.ResumeBatch has queued the
// other files of the batch.
func (r *run) recoverBatchPart(i index.Intent) {
	if !r.Unclean || i.Temp == "" {
		return
	}
	if info, err := r.root.Lstat(i.Path); err == nil && r.wasPut(i, info) {
		r.recoverEntry(i, info)
	}
}

// recoverWritable makes a directory read-only again that was made writable for a moment (see Host.InWritable).
func (r *run) recoverWritable(i index.Intent, dir string, info safefs.Info) {
	disk := r.Catalog.CurrentDisk(dir)
	unlocked := info.Mode|folder.SetGroup == i.Disk.Mode|0o300|folder.SetGroup // a chmod may clear the setgid bit
	if !r.resembles(i.Disk, info) || !unlocked || disk.Mode != i.Disk.Mode {
		return
	}
	if err := r.root.Chmod("recover.relock", dir, i.Disk.Mode); err != nil {
		r.Log.Warn("cannot make a directory read-only again", "path", dir, "cause", err)
	}
	if r.Folder.ReadBack(dir, folder.AspectMode, &disk) == nil && disk.Mode != i.Disk.Mode {
		r.Records.SetDisk(dir, disk, nil)
	}
}

// recoverSetAside handles a file that was renamed to a conflict copy. It updates the record, so that the scan does not
// take the empty path for a user's deletion.
func (r *run) recoverSetAside(i index.Intent, info safefs.Info) {
	kept, err := r.root.Lstat(i.Kept)
	switch {
	case info.Kind != 0, err != nil, !r.resembles(i.Disk, kept), !r.tree.Get(i.Path).Live():
	case i.Entry == nil:
		r.Records.DropDisk(i.Path)
	default: // the undo of the user's change continues
		r.Catalog.EnsureRecord(i.Path).SetSuspect(r.Deletion)
		r.Catalog.RecordChanged(i.Path)
	}
}
