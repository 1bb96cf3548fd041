package replica

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
)

// recover takes over what an earlier run had begun and not written to the index: swaps that happened become what they
// were meant to be, and every temporary file is looked at before it goes.
func (r *Replica) recover(intents []index.Intent) error {
	intents = r.withoutVoid(intents)
	told := r.takeUp(intents)
	r.resumeBatch(intents)
	held := heldFiles(r.root)
	lastWith := make(map[string]int) // a swap that has waited for its flush has two intents with one temporary file
	for n, i := range intents {
		lastWith[i.Temp] = n
	}
	for n, i := range intents {
		recover := func() error {
			if err := endSwap(r, i, held); err != nil {
				return fmt.Errorf("finish the swap of %s: %w", i.Path, err)
			}
			return r.recoverIntent(i, intents[n+1:])
		}
		if last, ok := told[i.Path]; ok && last > n && !i.Batch { // how that ended is known
			if lastWith[i.Temp] > n {
				continue
			}
			recover = func() error { return r.recoverLeft(i) }
		}
		if err := recover(); err != nil {
			return err
		}
	}
	if r.unclean {
		r.takeUpProved(intents)
		r.crash.Recovered()
	}
	return r.clearTemporary()
}

// withoutVoid leaves out what belongs to changes of scripts that were taken back (scriptmany.go).
func (r *Replica) withoutVoid(intents []index.Intent) []index.Intent {
	void := make(map[merkle.Stamp]bool)
	for _, i := range intents {
		if i.Batch && i.Entry == nil {
			void[merkle.Stamp(i.Hint)] = true
		}
	}
	if len(void) == 0 {
		return intents
	}
	return slices.DeleteFunc(intents, func(i index.Intent) bool {
		return i.Entry != nil && i.Known == nil && i.Entry.Version.Author == r.self && void[i.Entry.Version.Stamp]
	})
}

// whereNow returns where the thing that stood at path is now, after the moves among later.
func (r *Replica) whereNow(path string, later []index.Intent) string {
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

// recoverIntent takes over what one intent tells; later are those that came after it.
func (r *Replica) recoverIntent(i index.Intent, later []index.Intent) error {
	if folder.Allowed(i.Path) != nil {
		return nil
	}
	if i.Entry == nil {
		implied := i.Disk.Kind == merkle.Dir && r.catalog.LastDisk(i.Path).Kind == 0 && !r.tree.Get(i.Path).Live()
		if implied && r.diskNow(i.Path).Kind == merkle.Dir {
			r.setDisk(i.Path, r.diskNow(i.Path), nil)
		}
		evicted := i.Known != nil && i.Disk.Kind == merkle.File && merkle.SameEntry(r.tree.Get(i.Path), i.Known.Entry)
		if evicted && r.catalog.LastDisk(i.Path).Kind == 0 && r.diskNow(i.Path).Kind != 0 { // the crash came first
			r.setDisk(i.Path, i.Disk, merkle.BlockList{})
		}
		return nil
	}
	if i.Batch { // a power cut may have taken the intent of its own swap
		if info, err := r.root.Lstat(i.Path); r.unclean && i.Temp != "" && err == nil && r.wasPut(i, info) {
			r.recoverEntry(i, info)
		}
		return nil
	}
	now := r.whereNow(i.Path, later)
	if now != i.Path && r.tree.Get(now).Live() {
		return nil // the move is in the index already, and so is what came before
	}
	info, err := r.root.Lstat(now)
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
	before := r.catalog.CurrentDisk(i.Path)
	info = r.finishMetadata(i, info, before)
	happened := false
	switch i.Entry.Kind {
	case merkle.Tombstone:
		happened = info.Kind == 0
	case merkle.Dir:
		happened = info.Kind == beneath.Dir
	default:
		happened = r.wasPut(i, info)
	}
	if r.madeWay(i, info, before) && r.root.Mkdir("recover.mkdir", i.Path, i.Entry.Mode&r.folder.AppliedMode()) == nil {
		info, err = r.root.Lstat(i.Path)
		happened = err == nil
	}
	mine, rec := r.tree.Get(i.Path), r.catalog.Record(i.Path)
	suspect := rec != nil && rec.Suspect
	switch {
	case happened:
		r.recoverEntry(i, info)
	case info.Kind == 0 && before.Kind == merkle.Dir && i.Temp == "": // gone to make way for what did not come
		if err := r.remakeDir(i.Path, before, mine); err != nil { // it is found to be gone, then
			r.log.Debug("cannot recreate a directory", "path", i.Path, "cause", err)
		}
		return nil
	case info.Kind == 0 && before.Kind != 0 && i.Entry.Kind == merkle.Dir:
		away, err := r.root.Lstat(i.Temp)
		if err == nil && folder.SameDisk(before, away) && r.root.Move("recover.back", i.Temp, i.Path) == nil {
			return nil
		}
	}
	if err := r.recoverTemp(i, before, suspect); err != nil {
		r.temps.RetryNext(i.Temp, i.Path)
	}
	if happened {
		r.recoverCopy(i, mine, before)
	}
	return nil
}

// wasPut tells whether info is of the file or symlink that an intent was to leave at its path. After an unclean boot
// the content decides if the inode is another: a restored backup has other ones.
func (r *Replica) wasPut(i index.Intent, info beneath.Info) bool {
	sameInode := info.Inode == i.Disk.Inode
	switch {
	case folder.KindOf(info.Kind) != i.Entry.Kind, !sameInode && !r.unclean:
		return false
	case i.Temp == "": // it was to get other metadata
		return info.Size == i.Disk.Size && r.keepsMTime(folder.DiskOf(info), i.Entry) && info.Mode == i.Disk.Mode
	}
	if !sameInode {
		return info.MTime == i.Disk.MTime && holdsEntry(r, i.Path, info, i.Entry)
	}
	born, _ := r.root.Born(i.Path) // a user's file may have got the inode of a temporary file that was removed
	reused := i.Disk.CTime > 0 && born > i.Disk.CTime
	return !reused && r.hasLeft(i.Temp, info.Inode) || info.Size == i.Disk.Size && info.MTime == i.Disk.MTime
}

// holdsEntry reports whether the path that info describes has the kind and the content of e.
func holdsEntry(r *Replica, path string, info beneath.Info, e *merkle.Entry) bool {
	switch {
	case folder.KindOf(info.Kind) != e.Kind:
		return false
	case e.Kind == merkle.Symlink:
		target, err := r.root.Readlink(path)
		return err == nil && target == e.Target
	case e.Kind == merkle.File && info.Size == e.Size:
		content, _, err := r.folder.ContentOf(path, nil)
		return err == nil && content == e.Content
	}
	return e.IsDir()
}

// hasLeft tells whether a file is not at a temporary name any more: it was put in place, whatever a user has written to
// it since.
func (r *Replica) hasLeft(temp string, inode uint64) bool {
	info, err := r.root.Lstat(temp)
	return folder.Absent(err) || err == nil && info.Inode != inode
}

// remakeDir makes a directory again as it was agreed: one with other attributes would pass for a user's.
func (r *Replica) remakeDir(path string, before index.Disk, mine *merkle.Entry) error {
	if err := r.root.Mkdir("recover.mkdir", path, before.Mode); err != nil || !mine.IsDir() {
		return err
	}
	info, err := r.root.Lstat(path)
	if err != nil {
		return err
	}
	disk := folder.DiskOf(info)
	err = r.folder.PutAttributes(recoverLabels, path, mine, &disk)
	r.setDisk(path, disk, nil)
	return err
}

// madeWay tells whether the file or symlink at the path of an intent was removed for a directory that the crash kept
// from being made. If a user had removed it, it would not have been kept.
func (r *Replica) madeWay(i index.Intent, info beneath.Info, before index.Disk) bool {
	if info.Kind != 0 || i.Entry.Kind != merkle.Dir || (before.Kind != merkle.File && before.Kind != merkle.Symlink) {
		return false
	}
	if i.Temp == "" { // that is written down when the way is free
		return true
	}
	found := false
	err := r.folder.Kept(i.Path, func(k control.Kept) error {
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

// recoverMove makes a move agreed if it has happened. A move that peers were told of counts as having happened,
// whatever was done since.
func (r *Replica) recoverMove(i index.Intent, info beneath.Info) {
	if r.respelled(i) {
		info, _ = r.root.Lstat(i.Path)
	}
	e := r.tree.Get(i.From)
	told := i.LetOut && !r.unclean
	alike := info.Inode == i.Disk.Inode || r.unclean && info.Size == i.Disk.Size && info.MTime == i.Disk.MTime // see wasPut
	done := told || info.Kind != 0 && folder.KindOf(info.Kind) == i.Disk.Kind && alike
	if !done || folder.Allowed(i.From) != nil || !e.Live() || r.catalog.CurrentDisk(i.From).Inode != i.Disk.Inode || r.tree.Get(i.Path).Live() {
		return
	}
	if _, err := r.root.Lstat(i.From); !folder.Absent(err) && !told {
		return
	}
	r.relocate(i.From, i.Path, madeBy(i.Entry.Version))
	r.journal.Recovered(i.Path, i.From, i.Entry)
}

// recoverRemoval makes the deletion of a directory and all below it agreed that has happened. One that peers were
// told of counts as having happened, whatever was done since.
func (r *Replica) recoverRemoval(i index.Intent, info beneath.Info) {
	away, err := r.root.Lstat(i.Temp)
	kept := err == nil && strings.HasPrefix(i.Temp, folder.HistoryDir+"/") && away.Inode == i.Disk.Inode && info.Kind == 0
	told := i.LetOut && !r.unclean
	if !kept && !told || !r.tree.Get(i.Path).Live() || r.catalog.CurrentDisk(i.Path).Inode != i.Disk.Inode {
		return
	}
	r.removed(i.Path, madeBy(i.Entry.Version))
	r.journal.Recovered(i.Path, "", i.Entry)
}

// recoverLocked makes a directory read-only again that was made writable for a moment: see inWritable.
func (r *Replica) recoverLocked(i index.Intent, dir string, info beneath.Info) {
	if info.Inode != i.Disk.Inode || info.Mode != i.Disk.Mode|0o300 || r.catalog.CurrentDisk(dir).Mode != i.Disk.Mode {
		return
	}
	if err := r.root.Chmod("recover.relock", dir, i.Disk.Mode); err != nil {
		r.log.Warn("cannot make a directory read-only again", "path", dir, "cause", err)
	}
}

// recoverLockedOut goes on undoing a change that was set aside because of another node's lock. The empty path is not a
// deletion.
func (r *Replica) recoverLockedOut(i index.Intent, info beneath.Info) {
	kept, err := r.root.Lstat(i.Kept)
	if info.Kind == 0 && err == nil && kept.Inode == i.Disk.Inode && r.tree.Get(i.Path).Live() {
		r.catalog.EnsureRecord(i.Path).Condemn(new(change).fingerprint())
		r.touch(i.Path)
	}
}

func madeBy(v merkle.Version) reconcile.Author {
	return reconcile.Author{Node: v.Author, Stamp: v.Stamp, Token: v.Token}
}

// recoverCopy makes the conflict copy that a swap has left beside the path agreed: found by a scan, it would pass for a
// new file of this node's. loser is what was agreed at the path before.
func (r *Replica) recoverCopy(i index.Intent, loser *merkle.Entry, before index.Disk) {
	if folder.Allowed(i.Kept) != nil || !loser.Live() || reconcile.ConflictPath(i.Path, loser) != i.Kept || r.tree.Get(i.Kept) != nil {
		return
	}
	info, err := r.root.Lstat(i.Kept)
	if err != nil || !folder.SameDisk(before, info) {
		return
	}
	r.journal.Recovered(i.Kept, "", loser)
	r.catalog.PutEntry(i.Kept, loser)
	noteLink(r.linked, i.Kept, loser)
	r.setDisk(i.Kept, before, nil)
}

// finishMetadata sets what an intent was to set of mode and mtime alone, where the crash came in between: it is not to
// pass for a user's change. What a user has set since stays.
func (r *Replica) finishMetadata(i index.Intent, info beneath.Info, before index.Disk) beneath.Info {
	applied := r.folder.AppliedMode()
	mode := i.Entry.Mode & applied
	mine := r.tree.Get(i.Path)
	switch {
	case mine != nil && i.Entry.Version.Vector.Compare(mine.Version.Vector) == merkle.Before: // done long ago
		return info
	case i.Entry.Kind != folder.KindOf(info.Kind):
		return info
	case i.Entry.Kind == merkle.Dir: // it is made in its place and gets its mode there, whatever has made way for it
		if info.Mode&applied == mode || (before.Kind == merkle.Dir && info.Mode != before.Mode) {
			return info
		}
	case i.Temp != "" || i.Disk.Kind == 0: // it came in with all its metadata, or made way for what came next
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

// recoverEntry makes the outcome of a swap agreed, unless the index knows something newer.
func (r *Replica) recoverEntry(i index.Intent, info beneath.Info) {
	mine := r.tree.Get(i.Path)
	plan := reconcile.Merge(i.Path, mine, i.Entry)
	if plan.Entry == nil && (mine == nil || mine.Hash() != i.Entry.Hash()) {
		return
	}
	if plan.Entry != nil {
		r.journal.Recovered(i.Path, "", i.Entry)
		r.catalog.PutEntry(i.Path, i.Entry)
		noteLink(r.linked, i.Path, i.Entry)
		r.catalog.NoteStamps(i.Entry.Version.Vector)
	}
	switch i.Entry.Kind {
	case merkle.Tombstone:
		r.dropDisk(i.Path)
	case merkle.Dir:
		disk := folder.DiskOf(info)
		if mode := i.Entry.Mode & r.folder.AppliedMode(); disk.Mode&r.folder.AppliedMode() != mode {
			disk.Mode = mode // a user has changed it since
		}
		r.recoverAttributes(i, mine, &disk)
		r.setDisk(i.Path, disk, nil)
	default:
		disk, blocks, before := i.Disk, i.Blocks, r.catalog.CurrentDisk(i.Path)
		if i.Temp == "" {
			disk.MTime = info.MTime // as the disk has rounded it
		}
		switch {
		case i.Temp == "" && (len(blocks) == 0 || blocks.Root() != i.Entry.Content): // the content is as before
			blocks = r.catalog.EnsureRecord(i.Path).Blocks()
		case blocks == nil:
			blocks = merkle.BlockList{}
		}
		r.recoverAttributes(i, mine, &disk)
		r.setDisk(i.Path, disk, blocks)
		if i.Temp == "" {
			r.recordOtherNames(i.Path, before) // the scan looks at what it leaves
		}
		if r.unclean {
			r.catalog.Record(i.Path).Inode = 0 // it is read again: earlier releases renamed it before it was on the disk
		}
	}
	r.catalog.EnsureRecord(i.Path).SetDirMTime(i.Hint)
	r.touch(i.Path)
}

// recoverTemp deals with the temporary file of a swap: the one that was to come in is superfluous; one that came out is
// kept where it was meant to be. One that is not what was recorded is a person's own, made in that instant: it goes
// back, or beside. Where the path was suspect, a file may be torn, and only a whole one becomes a conflict copy.
func (r *Replica) recoverTemp(i index.Intent, before index.Disk, suspect bool) error {
	if !strings.HasPrefix(i.Temp, folder.TmpDir+"/") {
		return nil
	}
	info, err := r.root.Lstat(i.Temp)
	if err != nil {
		return folder.IgnoreMissing(err)
	}
	switch {
	case strings.HasSuffix(i.Temp, folder.Partial), // it was never at the path
		r.unclean && info.Inode == i.Disk.Inode && info.MTime == i.Disk.MTime, // its flush had not ended
		r.unclean && holdsEntry(r, i.Temp, info, i.Entry),                     // a restored backup has other inodes
		i.Disk.Inode != 0 && !changedSince(i.Disk, info):                      // else somebody wrote to it while it was there
		return r.root.Remove("recover.remove", i.Temp)
	case before.Kind != 0 && !folder.SameDisk(before, info) && !r.displaces(i):
		if r.root.Move("recover.back", i.Temp, i.Path) == nil {
			return nil
		}
		if !suspect && r.root.Move("recover.beside", i.Temp, ownCopyPath(i.Path, r.self, r.catalog.Stamps.Spend())) == nil {
			return nil
		}
	case i.Kept != "" && folder.Allowed(i.Kept) == nil && (!suspect || info.Kind != beneath.File || r.holdsOld(i, i.Temp)):
		if r.root.Move("recover.copy", i.Temp, i.Kept) == nil {
			return nil
		}
	}
	return r.temps.Archive(i.Temp, i.Path)
}

// displaces tells whether the temporary file of an intent holds the content that was to be displaced. That is a change
// which the index did not have yet, and from which the new version was made, or the agreed file in a restored backup.
func (r *Replica) displaces(i index.Intent) bool {
	mine := r.tree.Get(i.Path)
	if i.Old.IsZero() || !r.unclean && mine.Live() && mine.Content == i.Old {
		return false
	}
	return r.holdsOld(i, i.Temp)
}

// holdsOld tells whether a temporary file holds the content that was at the path of an intent before.
func (r *Replica) holdsOld(i index.Intent, temp string) bool {
	hash, _, err := r.folder.ContentOf(temp, nil)
	return err == nil && hash == i.Old
}

// clearTemporary removes the temporary files that never held a user's content, or whose content is also in the folder.
// The rest goes to the history as lost+found. The fetched parts of a long file stay for the next try. The loop retries
// what fails now.
func (r *Replica) clearTemporary() error {
	entries, err := r.root.ReadDir(folder.TmpDir)
	if err != nil {
		return err
	}
	incoming := make(map[string]bool) // what resumeBatch has claimed
	for _, queue := range r.paths.queues() {
		for _, in := range queue {
			incoming[in.temp] = true
		}
	}
	stands := r.standing()
	for _, e := range entries {
		name := path.Join(folder.TmpDir, e.Name)
		if r.temps.IsPending(name) || incoming[name] || r.parts.Recover(name) {
			continue
		}
		kept, part := "lost+found/"+e.Name, strings.HasSuffix(e.Name, folder.Partial)
		info, err := r.root.Lstat(name)
		switch {
		case err != nil:
		case info.Kind == beneath.Dir && part: // a build that was never in place
			err = r.folder.RemoveTree(name)
		case info.Kind == beneath.Dir, !part && !stands(name):
			err = r.temps.Archive(name, kept)
		default:
			kept = ""
			err = r.root.Remove("recover.remove", name)
		}
		if err != nil {
			r.temps.RetryNext(name, kept)
		}
	}
	return nil
}

// standing returns a function that tells whether the content of a temporary file is also in the folder. It says no for
// an unreadable file, which may be a user's.
func (r *Replica) standing() func(name string) bool {
	var buf []byte
	known := sync.OnceValue(r.contents)
	return func(name string) bool {
		var hash merkle.Hash
		var err error
		if hash, buf, err = r.folder.ContentOf(name, buf); err != nil {
			return r.linkStands(name)
		}
		return slices.ContainsFunc(known()[hash], r.standsAt)
	}
}

// linkStands tells whether name is a symbolic link, and there is one like it in the folder.
func (r *Replica) linkStands(name string) bool {
	target, err := r.root.Readlink(name)
	if err != nil {
		return false
	}
	for path, e := range r.tree.All("") {
		if e.Kind == merkle.Symlink && e.Target == target && r.standsAt(path) {
			return true
		}
	}
	return false
}

// contents returns the paths of all files agreed, by content.
func (r *Replica) contents() map[merkle.Hash][]string {
	known := make(map[merkle.Hash][]string)
	for path, e := range r.tree.All("") {
		if e.Kind == merkle.File {
			known[e.Content] = append(known[e.Content], path)
		}
	}
	return known
}

// standsAt tells whether what is recorded of a file is still there.
func (r *Replica) standsAt(path string) bool {
	info, err := r.root.Lstat(path)
	return err == nil && folder.SameDisk(r.catalog.CurrentDisk(path), info)
}
