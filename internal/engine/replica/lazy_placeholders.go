package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"resonate/internal/engine/state/intent"
	"resonate/internal/engine/state/lostversions"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the mount's operations on files that are not downloaded, or "elsewhere": stat, list, delete, rename,
// and setting the mode and mtime. None of them needs the content. lazyfiles.go explains the states of a file.
//
// Such a file is in the tree but not on this disk, like an ignored file. Its record says only that nothing is there, so
// a run without -lazy fetches it like any missing file.

// A Placeholder describes a file that is not downloaded, with the mode and owner that it would have on this disk.
type Placeholder struct {
	merkle.Attributes // Mode is what it would have here
	UID, GID          uint32
}

// Elsewhere describes a file that is not downloaded. It returns nil for any other path.
func (lz *lazyFiles) Elsewhere(path string) (out *Placeholder) {
	err := lz.loop.Do(lz.ctx, func() {
		if lz.showsNotDownloaded(path) {
			out = &Placeholder{Attributes: cmp.Or(lz.mountView.standIn(path), lz.tree.Get(path)).Attributes}
		}
	})
	if err != nil || out == nil {
		return nil
	}
	return lz.placeholderOf(out.Attributes)
}

// placeholderOf returns the Placeholder of a file with the synced attributes a.
func (lz *lazyFiles) placeholderOf(a merkle.Attributes) *Placeholder {
	out := &Placeholder{Attributes: a}
	out.Mode = lz.folder.ModeFor(&a)
	out.UID, out.GID = uint32(os.Geteuid()), uint32(os.Getegid())
	if lz.o.KeepOwner && out.Owner != "" {
		if uid, gid, err := lz.folder.Owners.IDs(out.Owner); err == nil {
			out.UID, out.GID = uid, gid
		}
	}
	return out
}

// ElsewhereIn returns the names of the files in a directory whose content is not here. Read-ahead takes the call as a
// sign that a program lists the directory.
func (lz *lazyFiles) ElsewhereIn(dir string) (names []string) {
	_ = lz.loop.Do(lz.ctx, func() { // a stopped replica has none
		lz.mountView.ahead.Listed(dir, time.Now())
		for name := range lz.tree.Children(dir) {
			if lz.showsNotDownloaded(merkle.Join(dir, name)) {
				names = append(names, name)
			}
		}
	})
	return names
}

// ElsewhereBelow reports whether any file below dir is not downloaded.
func (lz *lazyFiles) ElsewhereBelow(dir string) (has bool) {
	_ = lz.loop.Do(lz.ctx, func() { has = lz.notDownloadedBelow(dir) })
	return has
}

// RemoveElsewhere deletes a file that is not downloaded, or is still arriving. was is false if path is no such file,
// and the caller has to delete it on the disk.
func (lz *lazyFiles) RemoveElsewhere(path string) (was bool, err error) {
	ctx, cancel := context.WithTimeout(lz.ctx, removeTimeout)
	defer cancel()
	wait := lz.loop.Await(ctx, func() bool {
		defer lz.closeToOpen.Update()
		switch in := lz.at(path).first(); {
		case lz.isRemovable(path):
			lz.takeEntry(in)
		case !lz.showsNotDownloaded(path): // a version that was removable may have begun to be put in place
			return lz.closeToOpen.At(path) == nil || in == nil
		}
		was, err = true, lz.removeMissing(path)
		return true
	})
	return was, cmp.Or(err, wait)
}

// removeTimeout is the longest that a deletion in the mount waits for an incoming version that cannot be deleted before
// it has arrived.
const removeTimeout = 10 * time.Second

// removeMissing deletes a synced file that is not on this disk. It records the file as being here, so that the scanner
// finds its absence as an ordinary deletion, also after a kill.
func (lz *lazyFiles) removeMissing(path string) error {
	if err := lz.vacate(path); err != nil {
		return err
	}
	e := lz.tree.Get(path)
	lz.setDisk(path, index.Disk{Kind: merkle.File, Mode: lz.folder.ModeFor(&e.Attributes), Size: e.Size, MTime: e.MTime}, nil)
	if err := lz.catalog.WriteAhead(); err != nil {
		lz.dropDisk(path)
		lz.backlog.fetchAbsent(path)
		return err
	}
	lz.markForScan(path)
	return nil
}

// WouldIgnore reports whether renaming from to to would make a synced path ignored or unselected, or would make from a
// rule file. It also returns true if the replica has stopped.
func (lz *lazyFiles) WouldIgnore(from, to string) (would bool) {
	err := lz.loop.Do(lz.ctx, func() {
		defer lz.rules.Forget(to)                                                              // a moved directory brings its own rules
		would = lz.catalog.Skips(to, lz.tree.Get(from).IsDir()) || lz.catalog.AffectsRules(to) // rules must be on the disk, too
		for path, e := range lz.tree.All(from) {
			would = would || e.Live() && !lz.catalog.IgnoresKnown(path) && lz.catalog.Skips(to+path[len(from):], e.IsDir())
		}
	})
	return would || err != nil
}

// Rename renames a path with everything below it, downloaded or not. The target must not exist. The caller must hold
// the locks of both paths.
func (lz *lazyFiles) Rename(ctx context.Context, from, to string) error {
	return lz.awaitRename(ctx, to, func() (bool, error) { return lz.renameNow(forMove, from, to) })
}

// awaitRename calls try on the loop, again and again, until it has done the rename or fails. to is the target, which is
// scanned first. If the deadline of ctx passes, it returns ErrHeld.
func (lz *lazyFiles) awaitRename(ctx context.Context, to string, try func() (done bool, err error)) (err error) {
	if err := lz.loop.Do(ctx, func() { lz.markForScan(to) }); err != nil { // it may just have been created or removed
		return err
	}
	wait := lz.loop.Await(ctx, func() (done bool) {
		done, err = try()
		lz.closeToOpen.Update()
		return done || err != nil
	})
	if errors.Is(wait, context.DeadlineExceeded) {
		wait = ErrHeld
	}
	return cmp.Or(err, wait)
}

// renameNow makes one attempt at Rename: it renames what is on the disk, and publishes the move. It returns false and
// no error if the rename has to wait, for a lock or for an earlier change such as the creation of the target directory.
func (lz *lazyFiles) renameNow(kind admission, from, to string) (bool, error) {
	if lz.publisher.precedingDir(to) != "" || lz.backlog.busyAt(unsent, folder.Below(from, to)) {
		return false, nil
	}
	switch {
	case !lz.tree.Get(from).Live():
		return false, syscall.ENOENT
	case lz.tree.Get(to).Live() || lz.catalog.CurrentDisk(to).Kind != 0:
		return false, syscall.EEXIST
	}
	locks, admitted := lz.publisher.admit(kind, from, to)
	defer lz.publishLocks.EndUses(locks.uses)
	if !admitted || lz.publisher.belowFile(to) { // an undone rename would wake the loop, and be retried at once
		return false, nil
	}
	here := !lz.showsNotDownloaded(from)
	if here {
		op, err := lz.beginMove(from, merkle.Token{})
		if err != nil {
			return false, err
		}
		moved := lostversions.InIntent(reconcile.Moved(lz.tree.Get(from), lz.tree.Get(to), op.by), op.by)
		if err := lz.applier.intendNow(intent.Move(from, to, moved, lz.catalog.CurrentDisk(from), "")); err != nil {
			return false, err
		}
		if err := lz.placer.Direct.Rename("ondemand.move", from, to); err != nil {
			return false, err
		}
	} else if err := lz.archiveOlder(from); err != nil {
		return false, err
	}
	lz.publisher.commitMove(from, to, locks.token)
	if !lz.tree.Get(from).Live() { // the move is in the tree; otherwise logging it has failed
		return true, nil
	}
	err := fmt.Errorf("rename %s: the state cannot be written: %w", from, syscall.EIO)
	if here {
		err = errors.Join(err, lz.placer.Direct.Rename("ondemand.back", to, from))
	}
	return false, err
}

// SetElsewhere changes the mode and mtime of a file that is not downloaded. A nil value is left unchanged. The caller
// must hold a PathLock. It returns false if the file has to be downloaded and changed on the disk instead.
func (lz *lazyFiles) SetElsewhere(path string, mode *uint32, mtime *int64) (done bool) {
	_ = lz.loop.Do(lz.ctx, func() {
		if !lz.lacksOnlyContent(path) {
			return
		}
		old, applied := lz.tree.Get(path), lz.folder.AppliedMode()
		attrs := old.Attributes
		if mode != nil {
			isACL := func(x merkle.Xattr) bool { return strings.HasPrefix(x.Name, "system.") } // a chmod changes an ACL too
			if *mode&^applied != 0 || lz.folder.LocalMode(&attrs) != 0 || slices.ContainsFunc(attrs.Xattrs, isACL) {
				return
			}
			attrs.Mode = attrs.Mode&^applied | *mode
		}
		if mtime != nil {
			attrs.MTime = *mtime
		}
		if done = lz.publishNotDownloaded(path, &attrs); !merkle.SameEntry(old, lz.tree.Get(path)) {
			lz.mountView.endDownload(path) // the running download would give the file the old metadata
			lz.backlog.fetchAbsent(path)
			lz.closeToOpen.Update()
		}
	})
	return done
}

// publishNotDownloaded publishes attrs as the new metadata of a file that is not downloaded. It returns false if the
// lock or a stamp is not available.
func (lz *lazyFiles) publishNotDownloaded(path string, attrs *merkle.Attributes) bool {
	locks, ok := lz.publisher.admit(forMount, path, path)
	if !ok {
		return false
	}
	defer lz.publishLocks.EndUses(locks.uses)
	op, err := lz.begin(locks.token)
	if err != nil {
		return false
	}
	old := lz.tree.Get(path)
	if e := reconcile.MarkReplaced(reconcile.Publish(old, attrs, op.by), old, false, lz.catalog.Horizon()); e != nil {
		op.commit(newVersion{path: path, entry: op.after(old, e), base: old})
		_ = lz.catalog.WriteAhead() // on failure it is logged with what comes next
	}
	return true
}
