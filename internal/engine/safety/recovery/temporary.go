package recovery

import (
	"path"
	"slices"
	"strings"
	"sync"

	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/transfer"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// This file decides what becomes of the files in the temporary directory. After an interrupted swap, such a file may be
// the incoming version, which can be fetched again, or the displaced one, which may be the only copy of a user's work.
// So each is identified before it is removed. recovery.go describes the whole.

// recoverTemp handles the temporary file of a swap. It removes an incoming file, and moves a displaced one to the
// history or its conflict copy. A file that differs from the record was written by a user during the swap: it goes
// back, or becomes a conflict copy. suspect says that the displaced file may be damaged. It then becomes a conflict
// copy only if it is intact.
func (r *run) recoverTemp(i index.Intent, before index.Disk, suspect bool) error {
	if !strings.HasPrefix(i.Temp, folder.TmpDir+"/") {
		return nil
	}
	info, err := r.root.Lstat(i.Temp)
	if err != nil {
		return folder.IgnoreMissing(err)
	}
	switch {
	case strings.HasSuffix(i.Temp, folder.Partial), // it was never at the path
		r.Unclean && r.same(i.Disk, info).Or(r.matchesRecord(i.Path)) && info.MTime == i.Disk.MTime, // not yet on disk
		r.Unclean && r.holdsEntry(i.Temp, info, i.Entry),                                            // a restored backup has other inodes
		r.isIncoming(i, i.Temp, info):                                                               // else a program wrote to it while it was in place
		return r.root.Remove("recover.remove", i.Temp)
	case before.Kind != 0 && !r.isDisplaced(i, before, i.Temp) && !r.displaces(i):
		if r.place.Rename("recover.back", i.Temp, i.Path) == nil {
			return nil
		}
		if !suspect && r.place.Rename("recover.beside", i.Temp, reconcile.OwnCopyPath(i.Path, r.self, r.Catalog.Stamps.Spend())) == nil {
			return nil
		}
	case i.Kept != "" && folder.Allowed(i.Kept) == nil && (!suspect || info.Kind != safefs.File || r.holdsOld(i, i.Temp)):
		if r.place.Rename("recover.copy", i.Temp, i.Kept) == nil {
			return nil
		}
	}
	return r.place.ToHistoryOf(i.Temp, i.Path)
}

// returnEvicted moves back each file that was renamed away to free its space, and was not deleted yet. The crash may
// have come before the check for a user's last write, so the file cannot simply be deleted. If it cannot go back, and
// differs from the synced version, it becomes a conflict copy.
func (r *run) returnEvicted(intents []index.Intent) {
	for n, i := range intents {
		if intent.KindOf(i) != intent.KindEvict || !strings.HasPrefix(i.Temp, folder.TmpDir+"/") || folder.Allowed(i.Path) != nil {
			continue
		}
		info, err := r.root.Lstat(i.Temp)
		if err != nil {
			continue
		}
		ended := slices.ContainsFunc(intents[n+1:], func(later index.Intent) bool { return later.Path == i.Path })
		switch {
		case !ended && r.Host.InWritable(i.Path, func() error { return r.place.Rename("recover.back", i.Temp, i.Path) }) == nil:
		case i.Known.Entry != nil && r.holdsEntry(i.Temp, info, i.Known.Entry):
			r.Temps.RemoveOrRetry("recover.remove", i.Temp)
		default:
			r.Temps.ReturnOrRetry(i.Temp, reconcile.OwnCopyPath(i.Path, r.self, r.Catalog.Stamps.Spend()))
		}
	}
}

// recoverLeft handles the temporary file of a swap that had already finished or failed when the node was killed. It
// removes the file if that holds the incoming content. Otherwise the file was displaced, and goes to the history.
func (r *run) recoverLeft(i index.Intent) error {
	if !strings.HasPrefix(i.Temp, folder.TmpDir+"/") || r.Temps.IsPending(i.Temp) {
		return nil
	}
	info, err := r.root.Lstat(i.Temp)
	if err == nil && r.isIncoming(i, i.Temp, info) {
		err = r.root.Remove("recover.remove", i.Temp)
	} else if err == nil {
		err = r.place.ToHistoryOf(i.Temp, i.Path)
	}
	return folder.IgnoreMissing(err)
}

// displaces reports whether the temporary file of an intent holds the content that the swap was meant to displace,
// although it does not match the record. That content is either a change that the index did not have yet, from which
// the new version was made, or the synced file in a restored backup.
func (r *run) displaces(i index.Intent) bool {
	mine := r.tree.Get(i.Path)
	if i.Old.IsZero() || !r.Unclean && mine.Live() && mine.Content == i.Old {
		return false
	}
	return r.holdsOld(i, i.Temp)
}

// holdsOld reports whether a temporary file holds the content that was at the path of an intent before.
func (r *run) holdsOld(i index.Intent, temp string) bool {
	hash, _, err := r.Folder.ContentOf(temp, nil)
	return err == nil && hash == i.Old
}

// clearTemporary removes the temporary files that never held a user's content, or whose content is also in the folder.
// The rest goes to the history as lost+found. The fetched parts of a long file stay for the next try. The loop retries
// what fails now. incoming has the files that the parts of a batch still need.
func (r *run) clearTemporary(incoming map[string]bool) error {
	entries, err := r.root.ReadDir(folder.TmpDir)
	if err != nil {
		return err
	}
	expendable := r.expendable()
	for _, e := range entries {
		name := path.Join(folder.TmpDir, e.Name)
		if r.Temps.IsPending(name) || incoming[name] || r.Parts.Recover(name) {
			continue
		}
		kept, part := "lost+found/"+e.Name, strings.HasSuffix(e.Name, folder.Partial)
		info, err := r.root.Lstat(name)
		switch {
		case err != nil:
		case info.Kind == safefs.Dir && part: // a staged directory that was never committed
			err = r.Folder.RemoveTree(name)
		case info.Kind == safefs.Dir, !part && !expendable(name):
			err = r.place.ToHistoryOf(name, kept)
		default:
			kept = ""
			err = r.root.Remove("recover.remove", name)
		}
		if err != nil {
			r.Temps.RetryNext(name, kept)
		}
	}
	return nil
}

// expendable returns a function that reports whether a temporary file is empty, has the incoming content that it is
// named after, or has a content that is also in the folder. It says no for an unreadable file, which may be a user's.
func (r *run) expendable() func(name string) bool {
	var buf []byte
	known, empty := sync.OnceValue(r.contents), merkle.BlockList{}.Root()
	return func(name string) bool {
		var hash merkle.Hash
		var err error
		if hash, buf, err = r.Folder.ContentOf(name, buf); err != nil {
			return r.isCopyOfSyncedLink(name)
		}
		return hash == empty || transfer.IsHashedName(name, hash) || slices.ContainsFunc(known()[hash], r.matchesRecord)
	}
}

// isCopyOfSyncedLink reports whether name is a symbolic link, and a synced link with the same target is in the folder.
func (r *run) isCopyOfSyncedLink(name string) bool {
	target, err := r.root.Readlink(name)
	if err != nil {
		return false
	}
	for path, e := range r.tree.All("") {
		if e.Kind == merkle.Symlink && e.Target == target && r.matchesRecord(path) {
			return true
		}
	}
	return false
}

// contents returns the paths of all synced files, by content.
func (r *run) contents() map[merkle.Hash][]string {
	known := make(map[merkle.Hash][]string)
	for path, e := range r.tree.All("") {
		if e.Kind == merkle.File {
			known[e.Content] = append(known[e.Content], path)
		}
	}
	return known
}

// matchesRecord reports whether the file at path still matches its record.
func (r *run) matchesRecord(path string) bool {
	info, err := r.root.Lstat(path)
	return err == nil && folder.SameDisk(r.Catalog.CurrentDisk(path), info)
}

// Where the file system cannot exchange two names, a swap is three moves: the old file to a holding name, the new one
// to the path, and the old one to the temporary name. Each move may be a link and an unlink.

// holdingFiles returns the temporary files that are named like the old file in the middle of a swap. Only a file system
// that cannot exchange two names has any.
func holdingFiles(root *safefs.Root) (held []string) {
	entries, _ := root.ReadDir(folder.TmpDir) // clearTemporary reports an error
	for _, e := range entries {
		if safefs.IsHoldingName(e.Name) {
			held = append(held, path.Join(folder.TmpDir, e.Name))
		}
	}
	return held
}

// isHeldFor reports whether the file at name, which an interrupted swap has moved aside and info describes, was at the
// path of an intent.
func (r *run) isHeldFor(i index.Intent, name string, info safefs.Info) bool {
	before := r.Catalog.CurrentDisk(i.Path)
	if r.same(i.Disk, info) == samefile.Yes {
		return false
	}
	return r.same(before, info) == samefile.Yes || r.isDisplaced(i, before, name) || r.holdsOld(i, name)
}

// endSwap undoes or completes an interrupted swap on a file system that needs three moves for it. held are the files
// that such swaps have moved aside, and it acts if one is the old file of the intent. The folder is then as it would be
// before or after an atomic swap.
func (r *run) endSwap(i index.Intent, held []string) error {
	if intent.KindOf(i) != intent.KindPut || !strings.HasPrefix(i.Temp, folder.TmpDir+"/") || folder.Allowed(i.Path) != nil {
		return nil
	}
	for _, name := range held {
		old, err := r.root.Lstat(name)
		if err != nil || !r.isHeldFor(i, name, old) {
			continue
		}
		now, err := r.root.Lstat(i.Path)
		if folder.Absent(err) {
			return r.Host.InWritable(i.Path, func() error { return r.place.Rename("recover.back", name, i.Path) })
		}
		temp, err := r.root.Lstat(i.Temp)
		switch {
		case folder.Absent(err):
		case err != nil:
			return err
		case temp.Inode != now.Inode && temp.Inode != old.Inode: // a user has made a new file at the path
			return r.place.ToHistoryOf(name, i.Path)
		default: // a second link
			if err := r.root.Remove("recover.remove", i.Temp); err != nil {
				return err
			}
		}
		return r.place.Rename("recover.swap", name, i.Temp)
	}
	return nil
}
