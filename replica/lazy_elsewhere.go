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

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/state/intent"
	"resonate/replica/internal/core/state/lineage"
)

// With -lazy, a file is fetched when a program reads it through the mount. Until then it is "elsewhere": in the tree
// but not on this disk, like an ignored file. Its absence is not a deletion. Its record says only that nothing is
// there, so a run without -lazy, or an earlier release, fetches it like any missing file.

// An Elsewhere is a file that is not downloaded.
type Elsewhere struct {
	merkle.Attributes // Mode is what it would have here
	UID, GID          uint32
}

// Elsewhere describes a file that is not downloaded. It returns nil for any other path.
func (r *Replica) Elsewhere(path string) (out *Elsewhere) {
	err := r.loop.Do(r.ctx, func() {
		if r.showsNotDownloaded(path) {
			out = &Elsewhere{Attributes: cmp.Or(r.standIn(path), r.tree.Get(path)).Attributes}
		}
	})
	if err != nil || out == nil {
		return nil
	}
	return r.asShown(out.Attributes)
}

// asShown returns the attributes that a file which is not on this disk would have there.
func (r *Replica) asShown(a merkle.Attributes) *Elsewhere {
	out := &Elsewhere{Attributes: a}
	out.Mode &= r.folder.AppliedMode()
	out.UID, out.GID = uint32(os.Geteuid()), uint32(os.Getegid())
	if r.o.KeepOwner && out.Owner != "" {
		if uid, gid, err := r.folder.Owners.IDs(out.Owner); err == nil {
			out.UID, out.GID = uid, gid
		}
	}
	return out
}

// ElsewhereIn returns the names of the files in a directory whose content is not here. Read-ahead takes the call as a
// sign that a program lists the directory.
func (r *Replica) ElsewhereIn(dir string) (names []string) {
	_ = r.loop.Do(r.ctx, func() { // a stopped replica has none
		r.ahead.Listed(dir, time.Now())
		for name := range r.tree.Children(dir) {
			if r.showsNotDownloaded(merkle.Join(dir, name)) {
				names = append(names, name)
			}
		}
	})
	return names
}

// ElsewhereBelow reports whether there is such a file anywhere below a directory.
func (r *Replica) ElsewhereBelow(dir string) (has bool) {
	_ = r.loop.Do(r.ctx, func() { has = r.notDownloadedBelow(dir) })
	return has
}

// RemoveElsewhere deletes a file whose content is not here. It returns false if there is none. It records the file as
// being here, so that its absence is an ordinary deletion, also after a kill.
func (r *Replica) RemoveElsewhere(path string) (was bool, err error) {
	ctx, cancel := context.WithTimeout(r.ctx, placeTime)
	defer cancel()
	wait := r.loop.Await(ctx, func() bool {
		defer r.expected.Update()
		switch in := r.at(path).first(); {
		case r.isRemovable(path):
			r.takeEntry(in)
		case !r.showsNotDownloaded(path): // a version that was removable may have begun to be put in place
			return r.expected.At(path) == nil || in == nil
		}
		was, err = true, r.removeMissing(path)
		return true
	})
	return was, cmp.Or(err, wait)
}

// placeTime is how long a deletion waits for a complete file to be put in place.
const placeTime = 10 * time.Second

// removeMissing deletes a synced file that is not on this disk.
func (r *Replica) removeMissing(path string) error {
	if err := r.vacate(path); err != nil {
		return err
	}
	e := r.tree.Get(path)
	r.setDisk(path, index.Disk{Kind: merkle.File, Mode: e.Mode & r.folder.AppliedMode(), Size: e.Size, MTime: e.MTime}, nil)
	if err := r.catalog.WriteAhead(); err != nil {
		r.dropDisk(path)
		r.fetchAbsent(path)
		return err
	}
	r.markForScan(path)
	return nil
}

// WouldIgnore reports whether a synced path at or below from would be ignored after a rename, or hold rules.
func (r *Replica) WouldIgnore(from, to string) (would bool) {
	err := r.loop.Do(r.ctx, func() {
		defer r.rules.Forget(to)                                                            // a moved directory brings its own rules
		would = r.catalog.Skips(to, r.tree.Get(from).IsDir()) || r.catalog.AffectsRules(to) // rules must be on the disk, too
		for path, e := range r.tree.All(from) {
			would = would || e.Live() && !r.catalog.IgnoresKnown(path) && r.catalog.Skips(to+path[len(from):], e.IsDir())
		}
	})
	return would || err != nil
}

// Rename renames a path with all below it, downloaded or not. The target must not exist. The caller has the locks.
func (r *Replica) Rename(ctx context.Context, from, to string) error {
	return r.awaitRename(ctx, to, func() (bool, error) { return r.renameNow(forMove, from, to) })
}

// awaitRename calls try on the loop until that has done a rename to the path to, or fails.
func (r *Replica) awaitRename(ctx context.Context, to string, try func() (done bool, err error)) (err error) {
	if err := r.loop.Do(ctx, func() { r.markForScan(to) }); err != nil { // it may just have been created or removed
		return err
	}
	wait := r.loop.Await(ctx, func() (done bool) {
		done, err = try()
		r.expected.Update()
		return done || err != nil
	})
	if errors.Is(wait, context.DeadlineExceeded) {
		wait = ErrHeld
	}
	return cmp.Or(err, wait)
}

// renameNow is Rename, unless something must be published first, such as the target directory.
func (r *Replica) renameNow(kind admission, from, to string) (bool, error) {
	if r.precedingDir(to) != "" || r.busyAt(unsent, folder.Below(from, to)) {
		return false, nil
	}
	switch {
	case !r.tree.Get(from).Live():
		return false, syscall.ENOENT
	case r.tree.Get(to).Live() || r.catalog.CurrentDisk(to).Kind != 0:
		return false, syscall.EEXIST
	}
	locks, admitted := r.admit(kind, from, to)
	defer r.permits.EndUses(locks.uses)
	if !admitted || r.belowFile(to) { // an undone rename would wake the loop, and be retried at once
		return false, nil
	}
	here := !r.showsNotDownloaded(from)
	if here {
		op, err := r.beginMove(from, merkle.Token{})
		if err != nil {
			return false, err
		}
		moved := lineage.InIntent(reconcile.Moved(r.tree.Get(from), r.tree.Get(to), op.by), op.by)
		if err := r.intendNow(intent.Move(from, to, moved, r.catalog.CurrentDisk(from), "")); err != nil {
			return false, err
		}
		if err := r.placer.Direct.Rename("ondemand.move", from, to); err != nil {
			return false, err
		}
	} else if err := r.archiveOlder(from); err != nil {
		return false, err
	}
	r.commitMove(from, to, locks.token)
	if !r.tree.Get(from).Live() { // else it could not be logged
		return true, nil
	}
	err := fmt.Errorf("rename %s: the state cannot be written: %w", from, syscall.EIO)
	if here {
		err = errors.Join(err, r.placer.Direct.Rename("ondemand.back", to, from))
	}
	return false, err
}

// SetElsewhere changes the mode and mtime, if not nil, of a file that is not downloaded. The caller has a Hold. It
// returns false if the file has to be changed on the disk.
func (r *Replica) SetElsewhere(path string, mode *uint32, mtime *int64) (done bool) {
	_ = r.loop.Do(r.ctx, func() {
		if !r.lacksOnlyContent(path) {
			return
		}
		old, applied := r.tree.Get(path), r.folder.AppliedMode()
		attrs := old.Attributes
		if mode != nil {
			isACL := func(x merkle.Xattr) bool { return strings.HasPrefix(x.Name, "system.") } // which changes with the mode
			if *mode&^applied != 0 || slices.ContainsFunc(attrs.Xattrs, isACL) {
				return
			}
			attrs.Mode = attrs.Mode&^applied | *mode
		}
		if mtime != nil {
			attrs.MTime = *mtime
		}
		if done = r.publishNotDownloaded(path, &attrs); !merkle.SameEntry(old, r.tree.Get(path)) {
			r.endDownload(path) // it would give the file the old metadata
			r.fetchAbsent(path)
			r.expected.Update()
		}
	})
	return done
}

// publishNotDownloaded publishes other metadata for a file that is not downloaded, and reports whether it could.
func (r *Replica) publishNotDownloaded(path string, attrs *merkle.Attributes) bool {
	locks, ok := r.admit(forMount, path, path)
	if !ok {
		return false
	}
	defer r.permits.EndUses(locks.uses)
	op, err := r.begin(locks.token)
	if err != nil {
		return false
	}
	old := r.tree.Get(path)
	if e := reconcile.MarkReplaced(reconcile.Publish(old, attrs, op.by), old, false, r.catalog.Horizon()); e != nil {
		op.commit(newVersion{path: path, entry: op.after(old, e), base: old})
		_ = r.catalog.WriteAhead() // on failure it is logged with what comes next
	}
	return true
}
