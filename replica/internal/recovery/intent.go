package recovery

import (
	"slices"
	"strings"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// whereNow returns the current name of path, after the moves among later.
func (r *run) whereNow(path string, later []index.Intent) string {
	for n, i := range later {
		if i.From == "" || folder.Allowed(i.Path) != nil || !folder.Below(i.From)(path) {
			continue
		}
		info, err := r.root.Lstat(r.whereNow(i.Path, later[n+1:]))
		if err == nil && folder.KindOf(info.Kind) == i.Disk.Kind && info.Inode == i.Disk.Inode {
			path = i.Path + path[len(i.From):]
		}
	}
	return path
}

// recoverIntent completes or undoes one intent. later are the intents that follow it.
func (r *run) recoverIntent(i index.Intent, later []index.Intent) error {
	if folder.Allowed(i.Path) != nil {
		return nil
	}
	if i.Entry == nil {
		implied := i.Disk.Kind == merkle.Dir && r.Catalog.LastDisk(i.Path).Kind == 0 && !r.tree.Get(i.Path).Live()
		if implied && r.Folder.DiskAt(i.Path).Kind == merkle.Dir {
			r.Records.SetDisk(i.Path, r.Folder.DiskAt(i.Path), nil)
		}
		evicted := i.Known != nil && i.Disk.Kind == merkle.File && merkle.SameEntry(r.tree.Get(i.Path), i.Known.Entry)
		if evicted && r.Catalog.LastDisk(i.Path).Kind == 0 && r.Folder.DiskAt(i.Path).Kind != 0 { // the crash came before the eviction
			r.Records.SetDisk(i.Path, i.Disk, merkle.BlockList{})
		}
		return nil
	}
	if i.Batch { // a power loss may have lost the intent of its own swap
		if info, err := r.root.Lstat(i.Path); r.Unclean && i.Temp != "" && err == nil && r.wasPut(i, info) {
			r.recoverEntry(i, info)
		}
		return nil
	}
	now := r.whereNow(i.Path, later)
	info, err := r.root.Lstat(now)
	if now != i.Path && r.tree.Get(now).Live() && !r.replacedByMove(now, info, later) {
		return nil // the move is in the index already, and so is what came before
	}
	if err = folder.IgnoreMissing(err); err != nil {
		return err
	}
	switch {
	case i.From != "":
		r.recoverMove(i, info)
		return nil
	case i.Entry.Kind == merkle.Tombstone && i.Disk.Kind == merkle.Dir:
		r.recoverRemoval(i, info)
		return nil
	case i.LetOut:
		r.recoverPublished(i, info)
		return nil
	case i.Entry.Kind == merkle.Dir && i.Disk.Inode != 0:
		r.recoverLocked(i, now, info)
		return nil
	case i.Disk.Inode != 0 && i.Temp == "" && i.Kept != "":
		r.recoverLockedOut(i, info)
		return nil
	}
	before := r.Catalog.CurrentDisk(i.Path)
	info = r.finishMetadata(i, info, before)
	happened := false
	switch i.Entry.Kind {
	case merkle.Tombstone:
		happened = info.Kind == 0 || r.replacedByMove(i.Path, info, later)
	case merkle.Dir:
		happened = info.Kind == beneath.Dir
	default:
		happened = r.wasPut(i, info)
	}
	if r.madeWay(i, info, before) && r.root.Mkdir("recover.mkdir", i.Path, i.Entry.Mode&r.Folder.AppliedMode()) == nil {
		info, err = r.root.Lstat(i.Path)
		happened = err == nil
	}
	mine, rec := r.tree.Get(i.Path), r.Catalog.Record(i.Path)
	suspect := rec != nil && rec.Suspect
	switch {
	case happened:
		r.recoverEntry(i, info)
	case info.Kind == 0 && before.Kind == merkle.Dir && i.Temp == "": // removed for a file that never arrived
		disk, err := RemakeDir(r.Folder, i.Path, before, mine)
		if disk.Kind != 0 {
			r.Records.SetDisk(i.Path, disk, nil)
		}
		if err != nil { // the scan then finds a deletion
			r.Log.Debug("cannot recreate a directory", "path", i.Path, "cause", err)
		}
		return nil
	case info.Kind == 0 && before.Kind != 0 && i.Entry.Kind == merkle.Dir:
		away, err := r.root.Lstat(i.Temp)
		if err == nil && folder.SameDisk(before, away) && r.root.Move("recover.back", i.Temp, i.Path) == nil {
			return nil
		}
	}
	if err := r.recoverTemp(i, before, suspect); err != nil {
		r.Temps.RetryNext(i.Temp, i.Path)
	}
	if happened {
		r.recoverCopy(i, mine, before)
	}
	return nil
}

// replacedByMove reports whether one of the intents has renamed what info describes to path, where the index still has
// something else. A move needs a free path, so that was deleted.
func (r *run) replacedByMove(path string, info beneath.Info, intents []index.Intent) bool {
	return r.Catalog.CurrentDisk(path).Inode != info.Inode && slices.ContainsFunc(intents, func(i index.Intent) bool {
		return i.From != "" && i.Path == path && i.Disk.Inode == info.Inode && i.Disk.Kind == folder.KindOf(info.Kind)
	})
}

// wasPut reports whether info describes the file or symlink that an intent was to put in place. After an unclean boot
// the content decides if the inode differs: a restored backup has other inodes.
func (r *run) wasPut(i index.Intent, info beneath.Info) bool {
	sameInode := info.Inode == i.Disk.Inode
	switch {
	case folder.KindOf(info.Kind) != i.Entry.Kind, !sameInode && !r.Unclean:
		return false
	case i.Temp == "": // only its metadata were to change
		return info.Size == i.Disk.Size && r.Host.KeepsMTime(folder.DiskOf(info), i.Entry) && info.Mode == i.Disk.Mode
	}
	if !sameInode {
		return info.MTime == i.Disk.MTime && r.holdsEntry(i.Path, info, i.Entry)
	}
	born, _ := r.root.Born(i.Path) // a user's file may have got the inode of a temporary file that was removed
	reused := i.Disk.CTime > 0 && born > i.Disk.CTime
	return !reused && r.hasLeft(i.Temp, info.Inode) || info.Size == i.Disk.Size && info.MTime == i.Disk.MTime
}

// holdsEntry reports whether the path that info describes has the kind and the content of e.
func (r *run) holdsEntry(path string, info beneath.Info, e *merkle.Entry) bool {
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

// hasLeft reports whether a file has left its temporary name. Then it was put in place, whatever was written since.
func (r *run) hasLeft(temp string, inode uint64) bool {
	info, err := r.root.Lstat(temp)
	return folder.Absent(err) || err == nil && info.Inode != inode
}

// madeWay reports whether the file or symlink at an intent's path was removed for a directory that the crash prevented.
// If a user had removed it, it would be neither in the history nor a conflict copy.
func (r *run) madeWay(i index.Intent, info beneath.Info, before index.Disk) bool {
	if info.Kind != 0 || i.Entry.Kind != merkle.Dir || (before.Kind != merkle.File && before.Kind != merkle.Symlink) {
		return false
	}
	if i.Temp == "" { // such an intent is logged after the removal
		return true
	}
	found := false
	err := r.Folder.Kept(i.Path, func(k control.Kept) error {
		kept, err := r.root.Lstat(k.File)
		found = found || (err == nil && k.Path == i.Path && folder.SameDisk(before, kept))
		return nil
	})
	if folder.Allowed(i.Kept) == nil {
		kept, err := r.root.Lstat(i.Kept)
		found = found || (err == nil && folder.SameDisk(before, kept))
	}
	return found && err == nil
}

// recoverMove applies a move to the tree if it has happened on disk, or was announced to peers.
func (r *run) recoverMove(i index.Intent, info beneath.Info) {
	if r.finishCaseRename(i) {
		info, _ = r.root.Lstat(i.Path)
	}
	e := r.tree.Get(i.From)
	announced := i.LetOut && !r.Unclean
	alike := info.Inode == i.Disk.Inode || r.Unclean && info.Size == i.Disk.Size && info.MTime == i.Disk.MTime // see wasPut
	done := announced || info.Kind != 0 && folder.KindOf(info.Kind) == i.Disk.Kind && alike
	from := r.Catalog.CurrentDisk(i.From)
	recorded := from.Inode == i.Disk.Inode || // recoverEntry leaves no inode after a power loss
		from.Kind == merkle.File && from.Inode == 0 && from.Size == i.Disk.Size && from.MTime == i.Disk.MTime
	if !done || folder.Allowed(i.From) != nil || !e.Live() || !recorded || r.tree.Get(i.Path).Live() {
		return
	}
	if _, err := r.root.Lstat(i.From); !folder.Absent(err) && !announced {
		return
	}
	r.Host.Moved(i.From, i.Path, madeBy(i.Entry.Version))
	r.Journal.Recovered(i.Path, i.From, i.Entry)
}

// recoverRemoval applies a recursive deletion to the tree if it has happened on disk, or was announced to peers.
func (r *run) recoverRemoval(i index.Intent, info beneath.Info) {
	away, err := r.root.Lstat(i.Temp)
	kept := err == nil && strings.HasPrefix(i.Temp, folder.HistoryDir+"/") && away.Inode == i.Disk.Inode && info.Kind == 0
	announced := i.LetOut && !r.Unclean
	if !kept && !announced || !r.tree.Get(i.Path).Live() || r.Catalog.CurrentDisk(i.Path).Inode != i.Disk.Inode {
		return
	}
	r.Host.Removed(i.Path, madeBy(i.Entry.Version))
	r.Journal.Recovered(i.Path, "", i.Entry)
}

// recoverLocked makes a directory read-only again that was made writable for a moment (see Host.InWritable).
func (r *run) recoverLocked(i index.Intent, dir string, info beneath.Info) {
	if info.Inode != i.Disk.Inode || info.Mode != i.Disk.Mode|0o300 || r.Catalog.CurrentDisk(dir).Mode != i.Disk.Mode {
		return
	}
	if err := r.root.Chmod("recover.relock", dir, i.Disk.Mode); err != nil {
		r.Log.Warn("cannot make a directory read-only again", "path", dir, "cause", err)
	}
}

// recoverLockedOut continues to undo a change that another node's lock blocked. The empty path is not a deletion.
func (r *run) recoverLockedOut(i index.Intent, info beneath.Info) {
	kept, err := r.root.Lstat(i.Kept)
	if info.Kind == 0 && err == nil && kept.Inode == i.Disk.Inode && r.tree.Get(i.Path).Live() {
		r.Catalog.EnsureRecord(i.Path).Condemn(r.Deletion)
		r.Records.RecordChanged(i.Path)
	}
}

func madeBy(v merkle.Version) reconcile.Author {
	return reconcile.Author{Node: v.Author, Stamp: v.Stamp, Token: v.Token}
}

// recoverCopy adds the conflict copy that a swap has left to the tree. A scan would treat it as a new local file. loser
// is the path's previous entry.
func (r *run) recoverCopy(i index.Intent, loser *merkle.Entry, before index.Disk) {
	if folder.Allowed(i.Kept) != nil || !loser.Live() || reconcile.ConflictPath(i.Path, loser) != i.Kept || r.tree.Get(i.Kept) != nil {
		return
	}
	info, err := r.root.Lstat(i.Kept)
	if err != nil || !folder.SameDisk(before, info) {
		return
	}
	r.Journal.Recovered(i.Kept, "", loser)
	r.Records.PutEntry(i.Kept, loser)
	r.Records.SetDisk(i.Kept, before, nil)
}

// finishMetadata completes an interrupted change of mode and mtime, so that it does not look like a user's. What a user
// has set since stays.
func (r *run) finishMetadata(i index.Intent, info beneath.Info, before index.Disk) beneath.Info {
	applied := r.Folder.AppliedMode()
	mode := i.Entry.Mode & applied
	mine := r.tree.Get(i.Path)
	switch {
	case mine != nil && i.Entry.Version.Vector.Compare(mine.Version.Vector) == merkle.Before: // done long ago
		return info
	case i.Entry.Kind != folder.KindOf(info.Kind):
		return info
	case i.Entry.Kind == merkle.Dir: // it is created in place, and gets its mode afterwards
		if info.Mode&applied == mode || (before.Kind == merkle.Dir && info.Mode != before.Mode) {
			return info
		}
	case i.Temp != "" || i.Disk.Kind == 0: // it arrived with all its metadata, or was removed for the next version
		return info
	case info.Inode != before.Inode || info.Size != before.Size || (info.Mode != before.Mode && info.Mode|folder.Unlocked != i.Disk.Mode|folder.Unlocked) ||
		(info.MTime != before.MTime && info.MTime != i.Disk.MTime):
		return info
	}
	var err error
	if i.Entry.Kind != merkle.Symlink && info.Mode&applied != mode {
		err = r.root.Chmod("recover.chmod", i.Path, mode)
	}
	if i.Entry.Kind != merkle.Dir && info.MTime != i.Disk.MTime && err == nil {
		err = r.root.SetMTime("recover.mtime", i.Path, i.Disk.MTime)
	}
	if now, statErr := r.root.Lstat(i.Path); err == nil && statErr == nil {
		return now
	}
	return info
}

// recoverEntry adds the outcome of a swap to the tree, unless the index has something newer.
func (r *run) recoverEntry(i index.Intent, info beneath.Info) {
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
		disk := folder.DiskOf(info)
		if mode := i.Entry.Mode & r.Folder.AppliedMode(); disk.Mode&r.Folder.AppliedMode() != mode {
			disk.Mode = mode // a user has changed it since
		}
		r.recoverAttributes(i, mine, &disk)
		r.Records.SetDisk(i.Path, disk, nil)
	default:
		disk, blocks, before := i.Disk, i.Blocks, r.Catalog.CurrentDisk(i.Path)
		if i.Temp == "" {
			disk.MTime = info.MTime // as the disk has rounded it
		}
		switch {
		case i.Temp == "" && (len(blocks) == 0 || blocks.Root() != i.Entry.Content): // the content is as before
			blocks = r.Catalog.EnsureRecord(i.Path).Blocks()
		case blocks == nil:
			blocks = merkle.BlockList{}
		}
		r.recoverAttributes(i, mine, &disk)
		r.Records.SetDisk(i.Path, disk, blocks)
		if i.Temp == "" {
			r.Records.RecordOtherNames(i.Path, before) // the scan checks the names that this skips
		}
		if r.Unclean {
			r.Catalog.Record(i.Path).Inode = 0 // it is read again: earlier releases renamed it before it was on the disk
		}
	}
	r.Catalog.EnsureRecord(i.Path).SetDirMTime(i.Hint)
	r.Records.RecordChanged(i.Path)
}

// finishCaseRename completes an interrupted move through a temporary name. It reports whether i is such a move.
func (r *run) finishCaseRename(i index.Intent) bool {
	if i.Temp == "" {
		return false
	}
	if info, err := r.root.Lstat(i.Temp); err == nil && info.Inode == i.Disk.Inode {
		if err := r.root.Move("recover.respell", i.Temp, i.Path); err != nil {
			r.Log.Warn("cannot complete a move", "from", i.From, "to", i.Path, "cause", err)
		}
	}
	return true
}

var recoverLabels = folder.Labels{Owner: "recover.owner", Xattrs: "recover.xattrs", Chmod: "recover.chmod"}

// recoverAttributes finishes setting the attributes of an intent that a crash interrupted, and notes the result in
// disk. mine is the synced entry in the index. Attributes that a user has set since stay, and are later found as a
// change.
func (r *run) recoverAttributes(i index.Intent, mine *merkle.Entry, disk *index.Disk) {
	before := r.Catalog.CurrentDisk(i.Path)
	switch {
	case i.Temp != "" && !i.Entry.IsDir() || i.Entry.Kind == merkle.Symlink: // it arrived with them
		return
	case mine != nil && mine.Hash() == i.Entry.Hash(): // it was all done
		*disk = folder.WithAttributes(*disk, before)
		return
	}
	list, _, err := r.root.Xattrs(i.Path)
	if err != nil {
		return
	}
	wanted := func(x beneath.Xattr) bool {
		return slices.ContainsFunc(i.Entry.Xattrs, func(w merkle.Xattr) bool {
			return w.Name == x.Name && string(w.Value) == string(x.Value)
		})
	}
	foreign := slices.ContainsFunc(list, func(x beneath.Xattr) bool { return !wanted(x) })
	if before.Kind == i.Entry.Kind && foreign && merkle.XattrHash(folder.EntryXattrs(list)) != before.XattrHash {
		disk.XattrHash = merkle.XattrHash(i.Entry.Xattrs)
		return
	}
	mode, goal := disk.Mode, &merkle.Entry{Attributes: i.Entry.Attributes}
	now := r.Folder.DiskAt(i.Path).Mode
	if before.Kind == goal.Kind && !isModeOrWritable(now, before.Mode) && !isModeOrWritable(now, goal.Mode) {
		goal.Mode = now // a user has set it
	}
	if err := r.Folder.PutAttributes(recoverLabels, i.Path, goal, disk); err != nil {
		r.Log.Debug("attributes cannot be set", "path", i.Path, "cause", err)
	}
	disk.Mode = mode
}

// isModeOrWritable reports whether got has the permissions of mode, or those that a node sets temporarily to write to a
// file or a directory with that mode.
func isModeOrWritable(got, mode uint32) bool {
	got, mode = got&0o777, mode&0o777
	return got == mode || got == mode|folder.Unlocked || got == mode|0o300
}

// RemakeDir makes a directory again as it was synced: one with other attributes would look like a user's. It returns
// what to record, or zero.
func RemakeDir(f *folder.Folder, path string, before index.Disk, mine *merkle.Entry) (disk index.Disk, err error) {
	if err := f.Root.Mkdir("recover.mkdir", path, before.Mode); err != nil || !mine.IsDir() {
		return disk, err
	}
	info, err := f.Root.Lstat(path)
	if err != nil {
		return disk, err
	}
	disk = folder.DiskOf(info)
	err = f.PutAttributes(recoverLabels, path, mine, &disk)
	return disk, err
}
