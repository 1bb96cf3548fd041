package replica

import (
	"cmp"
	"context"
	"errors"
	"syscall"

	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/safety/recovery"
)

// This file has the mount's renames onto an existing name, where one side is not downloaded. Each waits until it can be
// done in one call of the loop, so a failed rename has changed nothing. A kill in the middle loses no content: at worst
// a replaced file is already in the history, or a conflict copy or temporary name is left.

// RenameOver is Rename for a caller with a Hold. The target may exist. It returns errors.ErrUnsupported if the source
// has to be downloaded and renamed on the disk.
func (r *Replica) RenameOver(ctx context.Context, from, to string) error {
	return r.awaitRename(ctx, to, (&renameOver{r: r, from: from, to: to}).try)
}

// Exchange swaps two paths, like RenameOver. via is a free name, which directories pass through. The caller locks it.
func (r *Replica) Exchange(ctx context.Context, a, b, via string) error {
	return r.awaitRename(ctx, b, (&renameOver{r: r, from: a, to: b, via: via}).try)
}

// A renameOver is a rename onto an existing name.
type renameOver struct {
	r        *Replica
	from, to string
	via      string // "": the target is replaced, not exchanged
}

// try does the rename, unless something must be published or locked first.
func (t *renameOver) try() (bool, error) {
	r := t.r
	if _, err := r.root.Lstat(t.to); folder.Absent(err) && !r.showsNotDownloaded(t.to) && t.via == "" {
		return r.renameNow(forMount, t.from, t.to)
	}
	source, target := r.folder.DiskAt(t.from), r.folder.DiskAt(t.to)
	switch {
	case source.Kind == merkle.Dir || target.Kind == merkle.Dir:
	case !r.showsNotDownloaded(t.from) && !r.showsNotDownloaded(t.to):
		return false, errors.ErrUnsupported
	case !r.showsNotDownloaded(t.from) && t.via == "": // this is how editors save, so it waits for nothing
		return true, t.moveOnDisk(t.from, t.to)
	case !r.showsNotDownloaded(t.from):
		t.from, t.to = t.to, t.from
	}
	for _, path := range []string{t.from, t.to} {
		if ready, err := t.isSynced(path); !ready {
			return false, err
		}
	}
	if r.precedingDir(t.to) != "" || r.busyAt(unsent, folder.Below(t.from, t.to)) {
		return false, nil
	}
	locks, ok := r.admit(forMount, t.from, t.to)
	if !ok {
		return false, nil
	}
	defer r.permits.EndUses(locks.uses)
	op, err := r.begin(locks.token)
	switch {
	case err != nil:
		return false, err
	case source.Kind != merkle.Dir && target.Kind != merkle.Dir:
		return true, t.renameFile(op)
	case t.via != "":
		return t.exchangeVia()
	}
	return t.replaceDir(op)
}

// isSynced reports whether the synced version of a path is what the mount shows. If not, it scans the path.
func (t *renameOver) isSynced(path string) (bool, error) {
	r := t.r
	info, err := r.root.Lstat(path)
	kind, have := folder.KindOf(info.Kind), r.catalog.CurrentDisk(path)
	switch {
	case r.showsNotDownloaded(path) && (folder.Absent(err) || folder.SameDisk(r.catalog.LastDisk(path), info)):
		return true, nil
	case err != nil:
		return false, err
	case kind == 0, kind == merkle.File && info.Links > 1:
		return false, errors.ErrUnsupported
	case r.tree.Get(path).Live() && (folder.SameDisk(have, info) || kind == merkle.Dir && have.Kind == kind && have.Inode == info.Inode):
		return true, nil
	}
	if !r.busyAt(unsent, folder.Below(path)) {
		r.scanPath(path, false)
	}
	return false, nil
}

// moveOnDisk renames a file that is here over one that is not downloaded. It records the target as being here, so that
// the new file is found as an ordinary change.
func (t *renameOver) moveOnDisk(here, far string) error {
	r, e := t.r, t.r.tree.Get(far)
	if err := r.archiveOlder(far); err != nil {
		return err
	}
	if err := r.placer.Direct.Rename("ondemand.over", here, far); err != nil {
		return err
	}
	r.endDownload(far)
	r.setDisk(far, index.Disk{Kind: merkle.File, Mode: e.Mode & r.folder.AppliedMode(), Size: e.Size, MTime: e.MTime}, nil)
	if t.via == "" { // else the caller has more to log with it
		_ = r.catalog.WriteAhead() // on failure it is logged with what comes next
		r.markForScan(far)
		r.markForScan(here)
	}
	return nil
}

// renameFile renames a file that is not downloaded. Peers get new versions of both names, as from a node without -lazy,
// so the target is never missing there. They find the content by its hash.
func (t *renameOver) renameFile(op operation) error {
	r, from, to := t.r, t.from, t.to
	source, target, targetHere := r.tree.Get(from), r.tree.Get(to), !r.showsNotDownloaded(to)
	err := r.archiveOlder(from)
	switch {
	case err != nil:
	case !targetHere:
		err = r.vacate(to)
	case t.via != "":
		err = t.moveOnDisk(to, from)
	default:
		r.marks.UndoAt(to)
		err = r.placer.Direct.ToHistory(to)
	}
	if err != nil {
		return err
	}
	r.endDownload(from)
	r.earlyReaders.Move(from, to)
	r.dropDisk(to)
	t.publish(to, source, op)
	switch {
	case t.via == "":
		t.publish(from, nil, op)
		r.notifyMountOfMove(from, to, source)
	case targetHere:
		r.notifyMountOfMove(from, to, source)
	default:
		t.publish(from, target, op)
		r.notifyMountOfMove(from, t.via, source)
		r.notifyMountOfMove(to, from, target)
		r.notifyMountOfMove(t.via, to, source)
	}
	r.notes.AddPlain(reconcile.FormerName, from, to, op.by)
	_ = r.catalog.WriteAhead() // on failure it is logged with what comes next
	if t.via != "" {
		r.pins.Move(to, from, r.tree.Get(from).IsDir())
	}
	r.pins.Move(from, to, r.tree.Get(to).IsDir())
	for _, path := range []string{to, from} {
		r.markForScan(path)
		r.resume(path)
		r.fetchPinned(path)
	}
	return nil
}

// publish makes file the synced version of a path, or deletes the path if file is nil.
func (t *renameOver) publish(path string, file *merkle.Entry, op operation) {
	r, old := t.r, t.r.tree.Get(path)
	e := reconcile.Publish(old, nil, op.by)
	if file != nil {
		e = reconcile.MarkReplaced(reconcile.MovedOver(file, old, op.by), old, true, r.catalog.Horizon())
	}
	op.commit(newVersion{path: path, entry: op.after(old, e)})
}

// replaceDir renames a directory onto an empty one.
func (t *renameOver) replaceDir(op operation) (bool, error) {
	r := t.r
	old, disk := r.tree.Get(t.to), r.catalog.CurrentDisk(t.to)
	if entries, err := r.root.ReadDir(t.to); err != nil || len(entries) > 0 || r.notDownloadedBelow(t.to) {
		return false, cmp.Or(err, error(syscall.ENOTEMPTY))
	}
	if r.hasLive(t.to) { // the watcher has yet to report that it was emptied
		return false, nil
	}
	if err := r.placer.Direct.RemoveEmpty("ondemand.rmdir", t.to); err != nil {
		return false, err
	}
	r.dropDisk(t.to)
	t.publish(t.to, nil, op)
	err := r.catalog.WriteAhead() // recovery takes over a move only if its target is free
	if err == nil {
		err = t.step(t.from, t.to)
	}
	if err != nil {
		_, remade := recovery.RemakeDir(r.folder, r.placer.Direct, t.to, disk, old)
		err = errors.Join(err, remade)
		r.dropDisk(t.to)
		r.markForScan(t.to)
	}
	return true, err
}

// exchangeVia exchanges two paths by three renames.
func (t *renameOver) exchangeVia() (bool, error) {
	if done, err := t.r.renameNow(forMount, t.from, t.via); !done {
		return false, err
	}
	err := t.step(t.to, t.from)
	if err == nil {
		if err = t.step(t.via, t.to); err == nil {
			return true, nil
		}
		err = errors.Join(err, t.step(t.from, t.to))
	}
	if back := t.step(t.via, t.from); back != nil {
		t.r.log.Warn("swapping two names failed halfway: rename the temporary file back", "path", t.from, "temporary", t.via, "cause", back)
	}
	return true, err
}

// step is a rename that cannot wait.
func (t *renameOver) step(from, to string) error {
	t.r.expected.Update()
	done, err := t.r.renameNow(forMount, from, to)
	if !done && err == nil {
		return ErrHeld
	}
	return err
}
