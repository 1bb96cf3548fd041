package replica

import (
	"cmp"
	"errors"
	"io/fs"
	"syscall"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/intent"
	"resonate/replica/internal/metadata"
)

// besideDelay is how long a version that replaces a directory waits for the deletions in it, which arrive one by one.
const besideDelay = 5 * quietTime

// besideDir handles a version that replaces a directory with live entries. Their deletions may still arrive. If they do
// not, the directory stays, and the version becomes a conflict copy.
func (r *Replica) besideDir(p *putting) error {
	for below, e := range r.tree.All(p.in.path) {
		if e.Live() && (len(r.at(below).incoming) > 0 || r.at(below).is(unpublished)) {
			return waitError{below}
		}
	}
	now := time.Now()
	if now.Sub(r.sessions.LastChange) < quietTime || now.Sub(p.in.came) < besideDelay || r.moreToCome(p.in, now) {
		r.paths.setRetryAt(p.in.path, now.Add(quietTime))
		r.loop.WakeIn(quietTime)
		return waitError{p.in.path}
	}
	op, err := r.begin(merkle.Token{})
	if err != nil {
		return err
	}
	disk := r.folder.DiskAt(p.in.path) // the record is that of a file if the directory is a held change
	if disk.Kind != merkle.Dir {
		return r.whyNotRecorded(p.in.path)
	}
	plan := op.makeWay(p.in.path, p.entry, r.dirAttributes(p.in.path, &disk))
	beside := p.in.asCopy(plan)
	err = r.apply(beside, reconcile.Plan{Entry: plan.Copy})
	p.in.temp, p.in.disk = beside.temp, beside.disk // the next try reuses a symlink that was made for it
	if err != nil {
		return err
	}
	p.entry = plan.Entry
	r.setDisk(p.in.path, disk, nil)
	op.entered()
	return nil
}

// putDir creates a directory, and first removes any file at its path.
func (r *Replica) putDir(p *putting, have index.Disk) error {
	if have.Kind != 0 {
		if err := r.putNothing(p, have); err != nil {
			return err
		}
	}
	path := p.in.path
	if err := r.intend(p, intent.Dir(r.change(p))); err != nil {
		return err
	}
	disk, err := r.mkdir(path, p.entry.Mode&r.folder.AppliedMode())
	if err != nil {
		return err
	}
	err = r.folder.PutAttributes(folder.ApplyLabels, path, p.entry, &disk)
	r.setDisk(path, disk, nil) // even after an error, so that the directory does not look like a user's
	return err
}

// mkdir creates a directory unless there is one, and returns what to record of it.
func (r *Replica) mkdir(path string, mode uint32) (index.Disk, error) {
	err := r.inWritable(path, func() error { return r.root.Mkdir("apply.mkdir", path, mode) })
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return index.Disk{}, err
	}
	info, err := r.root.Lstat(path)
	if err == nil && info.Kind != beneath.Dir {
		err = r.whyNotRecorded(path)
	}
	return folder.DiskOf(info), err
}

// implyDir creates a directory that has no entry, because a path in it has one.
func (r *Replica) implyDir(dir string) error {
	// After a kill it must not look like a user's: it would be published, and overwrite the real one's attributes.
	if err := r.appendIntent(intent.ImpliedDir(dir)); err != nil {
		return err
	}
	disk, err := r.mkdir(dir, defaultDirMode)
	if err != nil {
		return err
	}
	implied := &merkle.Entry{Attributes: merkle.Attributes{Kind: merkle.Dir, Mode: defaultDirMode}}
	// It may have inherited an ACL.
	if err := r.folder.PutAttributes(folder.ApplyLabels, dir, implied, &disk); err != nil {
		return err
	}
	r.setDisk(dir, disk, nil)
	r.inheritGroup(dir, nil)
	r.paths.mark(dir, deletePending)
	_ = r.catalog.WriteAhead() // with its attributes
	return nil
}

// putNoDir removes a directory that a peer deleted. If it has live entries, the deletion stays pending: a tombstone
// loses to the directory's contents. If those are all deletions that have failed so far, it waits for them.
func (r *Replica) putNoDir(p *putting, have index.Disk) error {
	path := p.in.path
	if doomed := r.stuckDeletion(path); doomed != "" {
		return waitError{doomed}
	}
	if !r.hasLive(path) {
		err := r.intend(p, intent.Delete(r.change(p), ""))
		if err == nil {
			err = r.removeDir(path)
		}
		if err == nil {
			r.dropDisk(path)
			return nil
		}
		if !errors.Is(err, syscall.ENOTEMPTY) && !errors.Is(err, fs.ErrExist) {
			return err
		}
		r.scanChildren(path)
	}
	if r.catalog.CurrentDisk(path).Kind != merkle.Dir { // it was a held change, and its contents need its record
		r.setDisk(path, have, nil)
	}
	r.paths.mark(path, deletePending)
	return nil
}

// stuckDeletion returns a live path below dir if peers have deleted all such paths, and each removal has failed.
func (r *Replica) stuckDeletion(dir string) (last string) {
	for path, e := range r.tree.All(dir) {
		if !e.Live() || r.ignores(path, e.IsDir()) {
			continue
		}
		queue := r.at(path).incoming
		if len(queue) == 0 || queue[0].tries == 0 || queue[len(queue)-1].theirs.Live() {
			return ""
		}
		last = path
	}
	return last
}

func (r *Replica) removeDir(path string) error {
	err := r.inWritable(path, func() error { return r.root.RemoveDir("apply.rmdir", path) })
	if was := r.catalog.CurrentDisk(path); err == nil && was.Kind == merkle.Dir && was.Mode&0o1777 != defaultDirMode {
		if err := r.folder.KeepMode(path, was.Mode); err != nil {
			r.log.Warn("the mode of a deleted directory is not in the history", "path", path, "cause", err)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// scanChildren scans the direct children of a directory that has unknown contents.
func (r *Replica) scanChildren(dir string) {
	entries, err := r.root.ReadDir(dir)
	if err != nil {
		return
	}
	for _, e := range entries {
		r.scanPath(merkle.Join(dir, e.Name), false)
	}
}

// putMode sets a directory's mode and attributes.
func (r *Replica) putMode(p *putting, have index.Disk) error {
	path, applied := p.in.path, r.folder.AppliedMode()
	r.paths.unmark(path, deletePending)
	mode, attributes := p.entry.Mode&applied, r.metadata.MayDiffer(have, p.entry)
	if mode == have.Mode&applied && !attributes {
		r.setDisk(path, have, nil)
		return nil
	}
	if err := r.intend(p, intent.Dir(r.change(p))); err != nil {
		return err
	}
	left := have
	if err := metadata.Put(r.folder, applyLabels, path, p.entry, attributes, &left); err != nil {
		r.recordHalfway(path, have, left)
		return err
	}
	r.setDisk(path, left, nil)
	return nil
}

// makeWay ensures that the directory of a live version exists. A synced file in its place becomes a conflict copy.
func (r *Replica) makeWay(in *incoming) error {
	dir := dirOf(in.path)
	if dir == "" || !in.theirs.Live() {
		return nil
	}
	if r.undoInWay(dir) {
		return waitError{dir}
	}
	if rec := r.catalog.Record(dir); rec != nil && rec.Disk().Kind == merkle.Dir {
		return nil
	}
	if len(r.at(dir).incoming) > 0 || r.at(dir).is(unpublished) {
		return waitError{dir}
	}
	parent := r.tree.Get(dir)
	if !parent.Live() { // not announced, or deleted meanwhile: it is implied
		above := &incoming{path: dir, theirs: &merkle.Entry{Attributes: merkle.Attributes{Kind: merkle.Dir}, Version: in.theirs.Version}, came: in.came}
		if err := r.makeWay(above); err != nil {
			return err
		}
		return r.implyDir(dir)
	}
	if parent.IsDir() { // synced, but removed unnoticed or never created
		if r.scanPath(dir, false); r.at(dir).is(unpublished) {
			return waitError{dir}
		}
		return r.implyDir(dir)
	}
	// Usually the directory's version is on its way. And only a node that has the content can make the conflict copy.
	if r.moreToCome(in, time.Now()) || r.isElsewhere(dir) {
		return waitError{dir}
	}
	op, err := r.begin(merkle.Token{})
	if err != nil {
		return err
	}
	plan := op.makeWay(dir, parent, &merkle.Attributes{Kind: merkle.Dir, Mode: defaultDirMode, Owner: r.folder.OwnOwner()})
	return r.applyOwn(&incoming{path: dir, theirs: plan.Entry}, plan, op)
}

// defaultDirMode is the mode of an implied directory.
const defaultDirMode = 0o755

// inheritGroup gives path the group and setgid bit that new files in its directory get. A rename does not set them, and
// a chmod clears the bit. With KeepOwner, the owner in e wins. e is the entry that was put at path, or nil.
func (r *Replica) inheritGroup(path string, e *merkle.Entry) {
	dir := dirOf(path)
	if r.o.KeepOwner && (e == nil || e.Owner != "") || dir != "" && r.catalog.Record(dir) != nil && r.catalog.Record(dir).Mode&folder.SetGroup == 0 {
		return
	}
	above, err := r.root.Lstat(cmp.Or(dir, "."))
	if err != nil || above.Mode&folder.SetGroup == 0 {
		return
	}
	info, err := r.root.Lstat(path)
	if err != nil || info.Kind == beneath.File && info.Links > 1 { // it has names in other directories too
		return
	}
	if info.GID != above.GID {
		err = r.root.Chown("apply.group", path, info.UID, above.GID)
	}
	if err == nil && info.Kind == beneath.Dir && info.Mode&folder.SetGroup == 0 {
		err = r.root.Chmod("apply.group", path, info.Mode|folder.SetGroup)
	}
	if err != nil {
		r.reportPartial(cmp.Or(dir, "."), "new files cannot get this directory's group: "+err.Error(), "make this user a member of the group")
		return
	}
	if info.Kind == beneath.Dir {
		r.readBackMode(path, info)
	}
}

// readBackMode updates the record of a directory whose mode this node has set. was describes it before. If the record
// differed from that, a user's change is still to be found.
func (r *Replica) readBackMode(dir string, was beneath.Info) {
	rec := r.catalog.Record(dir)
	if rec == nil || !folder.SameDisk(rec.Disk(), was) {
		return
	}
	if disk := rec.Disk(); r.folder.ReadBack(dir, folder.AspectMode, &disk) == nil && disk.Mode != rec.Mode {
		rec.Mode = disk.Mode
		r.markChanged(dir)
	}
}
