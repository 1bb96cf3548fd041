package replica

import (
	"cmp"
	"errors"
	"io/fs"
	"syscall"
	"time"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/disk/placer"
	"resonate/internal/engine/state/intent"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
	"resonate/pkg/sys/errkind"
)

// This file creates and removes directories for incoming versions (apply.go), and resolves the conflicts between a
// directory and a file of the same name. apply_deleteddirs.go finishes the deletions that have to wait.

// replaceDirDelay is the least time that a version which replaces a directory waits for the deletions of the
// directory's contents. They arrive one by one.
const replaceDirDelay = 5 * quietTime

// applyOverLiveDir applies the file or symlink e at a path where a directory still has live entries. It first waits for
// their deletions. If those do not arrive, the directory stays, and e becomes a conflict copy.
func (ap *applier) applyOverLiveDir(in *incoming, e *merkle.Entry, flush flushFunc) (done bool, err error) {
	for below, old := range ap.tree.All(in.path) {
		if old.Live() && (len(ap.at(below).incoming) > 0 || ap.at(below).is(unpublished)) {
			return false, waitFor(below)
		}
	}
	now := time.Now()
	if now.Sub(ap.sessions.LastChange) < quietTime || now.Sub(in.receivedAt) < replaceDirDelay || ap.expectsMoreChanges(in.theirs, in.receivedAt, now) {
		ap.retryAt(in.path, now.Add(quietTime), now)
		return false, waitFor(in.path)
	}
	op, err := ap.begin(merkle.Token{})
	if err != nil {
		return false, err
	}
	disk := ap.folder.DiskAt(in.path) // the record is that of a file if the directory is a held change
	if disk.Kind != merkle.Dir {
		return false, ap.mismatchError(in.path)
	}
	plan := op.prepareParents(in.path, e, ap.dirAttributes(in.path, &disk))
	if done, err := ap.applyAsCopy(in, plan, reconcile.Plan{Entry: plan.Copy}, flush); !done {
		return false, err
	}
	ap.setDisk(in.path, disk, nil)
	op.entered()
	ap.finish(in, plan.Entry)
	return true, nil
}

// recordNewDir records a directory that the placer has created, and returns the placer's error err, or the reason why
// the path is occupied. It records the directory even if setting its attributes has failed, or the scanner would
// publish it as a user's.
func (ap *applier) recordNewDir(path string, disk index.Disk, err error) error {
	if disk.Kind != 0 {
		ap.setDisk(path, disk, nil)
	}
	return ap.putFailed(path, placer.Result{}, err)
}

// implyDir creates an implied directory: one that is needed for a path in it, and whose own version is missing or
// deleted. It is marked deletePending, so finishDelete publishes it if no version arrives.
func (ap *applier) implyDir(dir string) error {
	// Without the intent, a run after a kill would take the directory for a user's. It would publish it, and so
	// overwrite the attributes of the real one.
	if err := ap.placer.Intend(intent.ImpliedDir(dir)); err != nil {
		return err
	}
	mode := uint32(placer.DefaultDirMode)
	if last, ok := ap.restorer.Modes.OfDir(dir); ok && !ap.tree.Get(dir).Live() { // a private directory stays private
		mode = last&0o1777 | 0o700
	}
	disk, err := ap.placer.MakeDir(dir, &merkle.Entry{Kind: merkle.Dir, Mode: mode})
	if err != nil {
		return ap.putFailed(dir, placer.Result{}, err)
	}
	ap.setDisk(dir, disk, nil)
	ap.inherit(dir, nil)
	ap.paths.mark(dir, deletePending)
	_ = ap.catalog.WriteAhead() // the record, with the directory's attributes, must survive a kill too
	return nil
}

// prepareDirRemoval prepares the removal of the directory at path, which e replaces or deletes. It finishes the pending
// deletions in it, and moves new local files whose publication is held back to the history, as far as they are in the
// way. stays reports that a deleted directory has to stay, because it has live entries. If those are all deletions that
// have failed so far, the error is a wait for one of them.
func (ap *applier) prepareDirRemoval(path string, e *merkle.Entry) (stays bool, err error) {
	if e.Live() {
		ap.finishDeletesBelow(path)
		ap.dismissBelow(path)
		return false, nil
	}
	if ap.at(path).held.local() && !ap.tree.Get(path).IsDir() {
		ap.dismissBelow(path)
	}
	if doomed := ap.stuckDeletion(path); doomed != "" {
		return true, waitFor(doomed)
	}
	return ap.hasLive(path), nil
}

// commitDirRemoval removes a directory. If the directory turns out not to be empty, its contents are scanned. A
// deletion is then postponed until the directory is empty, and a replacement by a file fails.
func (ap *applier) commitDirRemoval(p *placer.Prepared) error {
	_, err := p.Commit()
	switch {
	case err == nil:
		ap.dropDisk(p.Path)
	case p.Entry.Live():
		ap.scanChildren(p.Path)
	case errkind.Is(err, syscall.ENOTEMPTY), errors.Is(err, fs.ErrExist):
		ap.scanChildren(p.Path)
		ap.deferDeletion(p.Path, p.Expect)
		return nil
	}
	return err
}

// deferDeletion notes that the directory at path is deleted, but stays on disk until its contents are gone. have
// describes the directory on disk.
func (ap *applier) deferDeletion(path string, have index.Disk) {
	if ap.catalog.CurrentDisk(path).Kind != merkle.Dir { // it was a held change, and its contents need its record
		ap.setDisk(path, have, nil)
	}
	ap.paths.mark(path, deletePending)
}

// stuckDeletion checks whether every live path below dir has an incoming deletion that this node has failed to apply.
// If so, it returns one of those paths, and otherwise "".
func (ap *applier) stuckDeletion(dir string) (last string) {
	for path, e := range ap.tree.All(dir) {
		if !e.Live() || ap.catalog.Skips(path, e.IsDir()) {
			continue
		}
		queue := ap.at(path).incoming
		if len(queue) == 0 || !queue[0].failed() || queue[len(queue)-1].theirs.Live() {
			return ""
		}
		last = path
	}
	return last
}

// scanChildren schedules a scan of each name that is in dir on disk.
func (ap *applier) scanChildren(dir string) {
	entries, err := ap.root.ReadDir(dir)
	if err != nil {
		return
	}
	for _, e := range entries {
		ap.markForScan(merkle.Join(dir, e.Name))
	}
}

// prepareParents creates the missing parent directories for e, a live version of path, or returns what to wait for. If
// a synced file has the name of a parent, that file becomes a conflict copy. came is when e was received, or zero.
func (ap *applier) prepareParents(path string, e *merkle.Entry, came time.Time) error {
	dir := dirOf(path)
	if dir == "" || !e.Live() {
		return nil
	}
	if ap.clearHeldParent(dir) {
		return waitFor(dir)
	}
	if rec := ap.catalog.Record(dir); rec != nil && rec.Disk().Kind == merkle.Dir {
		return nil
	}
	if len(ap.at(dir).incoming) > 0 || ap.at(dir).is(unpublished) {
		return waitFor(dir)
	}
	parent := ap.tree.Get(dir)
	// The parent is not announced, or was deleted meanwhile, so it exists only for the sake of path.
	if !parent.Live() {
		if err := ap.prepareParents(dir, e, came); err != nil {
			return err
		}
		return ap.implyDir(dir)
	}
	if disk := ap.folder.DiskAt(dir); parent.IsDir() && disk.Kind == merkle.Dir && ap.rules.Unindexed(dir, true) {
		ap.setDisk(dir, disk, nil) // see mayBeTracked
		return nil
	}
	if parent.IsDir() { // synced, but removed unnoticed or never created
		if ap.scanner.scanPath(dir, changecheck.ByEvent); ap.at(dir).is(unpublished) {
			return waitFor(dir)
		}
		return ap.implyDir(dir)
	}
	// Usually the directory's version is on its way. And only a node that has the content can make the conflict copy.
	if ap.expectsMoreChanges(e, came, time.Now()) || ap.isNotDownloaded(dir) {
		return waitFor(dir)
	}
	op, err := ap.begin(merkle.Token{})
	if err != nil {
		return err
	}
	plan := op.prepareParents(dir, parent, &merkle.Attributes{Kind: merkle.Dir, Mode: placer.DefaultDirMode, Owner: ap.folder.OwnOwner()})
	return ap.applyOwn(&incoming{path: dir, theirs: plan.Entry}, plan, op, ap.flushNow)
}

// inherit gives a new file or directory the default ACL and the group of its parent, as if it had been created there
// and not renamed into it. e is the entry that was put at path, or nil.
func (ap *applier) inherit(path string, e *merkle.Entry) {
	ap.reportNotInherited(path, ap.metadata.Inherit(path, e))
	ap.inheritGroup(path, e)
}

// inheritRestored gives a file that a user's command has put at path (apply_restore.go) the default ACL and the group
// of its directory.
func (ap *applier) inheritRestored(path string) {
	ap.reportNotInherited(path, ap.metadata.InheritRestored(path, path, time.Now()))
	ap.inheritGroup(path, nil)
}

// inheritGroup gives path the group and setgid bit that new files in its directory get. A rename does not set them, and
// a chmod clears the bit. With KeepOwner, the owner in e wins. e is the entry that was put at path, or nil.
func (ap *applier) inheritGroup(path string, e *merkle.Entry) {
	dir := dirOf(path)
	if ap.o.KeepOwner && (e == nil || e.Owner != "") {
		return
	}
	if rec := ap.catalog.Record(dir); dir != "" && rec != nil && rec.Mode&folder.SetGroup == 0 {
		return
	}
	above, err := ap.root.Lstat(cmp.Or(dir, "."))
	if err != nil || above.Mode&folder.SetGroup == 0 {
		return
	}
	info, err := ap.root.Lstat(path)
	if err != nil || info.Kind == safefs.File && info.Links > 1 { // it has names in other directories too
		return
	}
	if info.GID != above.GID {
		err = ap.root.Chown("apply.group", path, info.UID, above.GID)
	}
	if err == nil && info.Kind == safefs.Dir && info.Mode&folder.SetGroup == 0 {
		err = ap.root.Chmod("apply.group", path, info.Mode|folder.SetGroup)
	}
	if err != nil {
		ap.reportPartial(cmp.Or(dir, "."), "new files cannot get this directory's group: "+err.Error(), "make this user a member of the group")
		return
	}
	if info.Kind == safefs.Dir {
		ap.placer.ReadBackMode(path, info)
	}
}

// dirAttributes returns the attributes with which this node publishes a directory that has to stay because of its
// contents. It also stores the extended attributes that it reads in disk.
func (ap *applier) dirAttributes(dir string, disk *index.Disk) *merkle.Attributes {
	attrs := &merkle.Attributes{Kind: merkle.Dir, Mode: disk.Mode, Owner: ap.folder.OwnOwner()}
	if local := ap.folder.LocalMode(attrs); local != 0 { // the disk does not show the synced mode
		if e := ap.tree.Get(dir); e.IsDir() {
			attrs.Mode = e.Mode
		} else if mode, ok := ap.restorer.Modes.OfDir(dir); ok {
			attrs.Mode = mode
		} else if local|folder.SetGroup == disk.Mode|folder.SetGroup {
			attrs.Mode = placer.DefaultDirMode
		}
	}
	info, err := ap.root.Lstat(dir)
	if err != nil || info.Kind != safefs.Dir {
		return attrs
	}
	if a, err := ap.folder.AttributesAt(dir); err == nil {
		a.On(disk)
		attrs.Xattrs, attrs.Owner = a.Xattrs, a.Name
	}
	return attrs
}
