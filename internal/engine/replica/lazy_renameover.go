package replica

import (
	"cmp"
	"context"
	"errors"
	"syscall"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/recovery"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has the mount's renames onto an existing name, and its exchanges, where a file is not downloaded. The
// kernel cannot do these, because that file is not on the disk. lazyfiles.go explains files on demand.
//
// Each operation waits until it can be done in one call on the loop, so a failed rename has changed nothing. A kill in
// the middle loses no content: at worst a replaced file is already in the history, or a conflict copy or temporary name
// is left.

// RenameOver is like Rename, but the target may exist. The caller must hold a PathLock. It returns
// errors.ErrUnsupported if the source has to be downloaded and renamed on the disk.
func (lz *lazyFiles) RenameOver(ctx context.Context, from, to string) error {
	return lz.awaitRename(ctx, to, (&renameOver{lz: lz, from: from, to: to}).try)
}

// Exchange swaps two paths, and is otherwise like RenameOver. via is an unused name, which serves as the temporary name
// if a directory is swapped. The caller must lock via too.
func (lz *lazyFiles) Exchange(ctx context.Context, a, b, via string) error {
	return lz.awaitRename(ctx, b, (&renameOver{lz: lz, from: a, to: b, via: via}).try)
}

// A renameOver is one rename onto an existing name, or one exchange of two names, in the mount, where a file may not be
// downloaded.
type renameOver struct {
	lz       *lazyFiles
	from, to string
	// via is the temporary name of an exchange. It is "" if the target is replaced.
	via string
}

// try makes one attempt at the rename. It returns false and no error if something must be published or locked first.
func (t *renameOver) try() (bool, error) {
	lz := t.lz
	if _, err := lz.root.Lstat(t.to); folder.Absent(err) && !lz.showsNotDownloaded(t.to) && t.via == "" {
		return lz.renameNow(forMount, t.from, t.to)
	}
	source, target := lz.folder.DiskAt(t.from), lz.folder.DiskAt(t.to)
	switch {
	case source.Kind == merkle.Dir || target.Kind == merkle.Dir:
	case !lz.showsNotDownloaded(t.from) && !lz.showsNotDownloaded(t.to):
		return false, errors.ErrUnsupported
	case !lz.showsNotDownloaded(t.from) && t.via == "": // this is how editors save, so it waits for nothing
		return true, t.moveOnDisk(t.from, t.to)
	case !lz.showsNotDownloaded(t.from):
		t.from, t.to = t.to, t.from
	}
	for _, path := range []string{t.from, t.to} {
		if ready, err := t.isSynced(path); !ready {
			return false, err
		}
	}
	if lz.publisher.precedingDir(t.to) != "" || lz.backlog.busyAt(unsent, folder.Below(t.from, t.to)) {
		return false, nil
	}
	locks, ok := lz.publisher.admit(forMount, t.from, t.to)
	if !ok {
		return false, nil
	}
	defer lz.publishLocks.EndUses(locks.uses)
	op, err := lz.begin(locks.token)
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

// isSynced reports whether the mount shows the synced version at path, and no local change. If it finds a change that
// the scanner does not know yet, it scans the path.
func (t *renameOver) isSynced(path string) (bool, error) {
	lz := t.lz
	info, err := lz.root.Lstat(path)
	kind, have := folder.KindOf(info.Kind), lz.catalog.CurrentDisk(path)
	switch {
	case lz.showsNotDownloaded(path) && (folder.Absent(err) || folder.SameDisk(lz.catalog.LastDisk(path), info)):
		return true, nil
	case err != nil:
		return false, err
	case kind == 0, kind == merkle.File && info.Links > 1:
		return false, errors.ErrUnsupported
	case lz.tree.Get(path).Live() && (folder.SameDisk(have, info) || kind == merkle.Dir && have.Kind == kind && have.Inode == info.Inode):
		return true, nil
	}
	if !lz.backlog.busyAt(unsent, folder.Below(path)) {
		lz.scanner.scanPath(path, changecheck.ByEvent)
	}
	return false, nil
}

// moveOnDisk renames the file at here, which is on the disk, over the file at remote, which is not downloaded. It
// records the replaced file as if it had been on the disk, so that the scanner finds an ordinary edit.
func (t *renameOver) moveOnDisk(here, remote string) error {
	lz, e := t.lz, t.lz.tree.Get(remote)
	if err := lz.archiveOlder(remote); err != nil {
		return err
	}
	if err := lz.placer.Direct.Rename("ondemand.over", here, remote); err != nil {
		return err
	}
	lz.mountView.endDownload(remote)
	lz.setDisk(remote, index.Disk{Kind: merkle.File, Mode: lz.folder.ModeFor(&e.Attributes), Size: e.Size, MTime: e.MTime}, nil)
	if t.via == "" { // in an exchange, renameFile logs both names together
		_ = lz.catalog.WriteAhead() // on failure it is logged with what comes next
		lz.markForScan(remote)
		lz.markForScan(here)
	}
	return nil
}

// renameFile renames a file that is not downloaded. Peers get new versions of both names, as from a node without -lazy,
// so the target is never missing there. They find the content by its hash.
func (t *renameOver) renameFile(op operation) error {
	lz, from, to := t.lz, t.from, t.to
	source, target, targetHere := lz.tree.Get(from), lz.tree.Get(to), !lz.showsNotDownloaded(to)
	err := lz.archiveOlder(from)
	switch {
	case err != nil:
	case !targetHere:
		err = lz.vacate(to)
	case t.via != "":
		err = t.moveOnDisk(to, from)
	default:
		lz.readOnly.UndoAt(to)
		err = lz.placer.Direct.ToHistory(to)
	}
	if err != nil {
		return err
	}
	lz.mountView.endDownload(from)
	lz.mountView.earlyReaders.Move(from, to)
	lz.dropDisk(to)
	t.publish(to, source, op)
	switch {
	case t.via == "":
		t.publish(from, nil, op)
		lz.mountView.notifyMountOfMove(from, to, source)
	case targetHere:
		lz.mountView.notifyMountOfMove(from, to, source)
	default:
		t.publish(from, target, op)
		lz.mountView.notifyMountOfMove(from, t.via, source)
		lz.mountView.notifyMountOfMove(to, from, target)
		lz.mountView.notifyMountOfMove(t.via, to, source)
	}
	lz.notes.AddPlain(reconcile.FormerName, from, to, op.by)
	_ = lz.catalog.WriteAhead() // on failure it is logged with what comes next
	if t.via != "" {
		lz.pins.Move(to, from, lz.tree.Get(from).IsDir())
	}
	lz.pins.Move(from, to, lz.tree.Get(to).IsDir())
	for _, path := range []string{to, from} {
		lz.markForScan(path)
		lz.resume(path)
		lz.fetchPinned(path)
	}
	return nil
}

// publish makes file the synced version of a path, or deletes the path if file is nil.
func (t *renameOver) publish(path string, file *merkle.Entry, op operation) {
	lz, old := t.lz, t.lz.tree.Get(path)
	e := reconcile.Publish(old, nil, op.by)
	if file != nil {
		e = reconcile.MarkReplaced(reconcile.MovedOver(file, old, op.by), old, true, lz.catalog.Horizon())
	}
	op.commit(newVersion{path: path, entry: op.after(old, e)})
}

// replaceDir renames a directory onto an empty one. It removes the target first, and creates it again if the rename
// fails.
func (t *renameOver) replaceDir(op operation) (bool, error) {
	lz := t.lz
	old, disk := lz.tree.Get(t.to), lz.catalog.CurrentDisk(t.to)
	if entries, err := lz.root.ReadDir(t.to); err != nil || len(entries) > 0 || lz.notDownloadedBelow(t.to) {
		return false, cmp.Or(err, error(syscall.ENOTEMPTY))
	}
	if lz.hasLive(t.to) { // the watcher has yet to report that it was emptied
		return false, nil
	}
	if err := lz.placer.Direct.RemoveEmpty("ondemand.rmdir", t.to); err != nil {
		return false, err
	}
	lz.dropDisk(t.to)
	t.publish(t.to, nil, op)
	err := lz.catalog.WriteAhead() // recovery takes over a move only if its target is free
	if err == nil {
		err = t.step(t.from, t.to)
	}
	if err != nil {
		_, remade := recovery.RemakeDir(lz.folder, lz.placer.Direct, t.to, disk, old)
		err = errors.Join(err, remade)
		lz.dropDisk(t.to)
		lz.markForScan(t.to)
	}
	return true, err
}

// exchangeVia exchanges two paths by three renames, through t.via. If a later rename fails, it undoes the earlier ones.
func (t *renameOver) exchangeVia() (bool, error) {
	if done, err := t.lz.renameNow(forMount, t.from, t.via); !done {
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
		t.lz.log.Warn("swapping two names failed halfway: rename the temporary file back", "path", t.from, "temporary", t.via, "cause", back)
	}
	return true, err
}

// step does one rename in the middle of a larger operation. It cannot wait there, so it returns ErrHeld if the rename
// would have to.
func (t *renameOver) step(from, to string) error {
	t.lz.closeToOpen.Update()
	done, err := t.lz.renameNow(forMount, from, to)
	if !done && err == nil {
		return ErrHeld
	}
	return err
}
