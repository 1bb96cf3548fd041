package replica

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"resonate/beneath"
	"resonate/folder"
	"resonate/ignore"
	"resonate/index"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/intent"
	"resonate/replica/internal/lineage"
	"resonate/replica/internal/shelf"
)

// apply carries out a plan on disk, in the records and in the tree. If the path does not match its record, it changes
// nothing and returns errChangedHere: the user's change is published first.
func (r *Replica) apply(in *incoming, plan reconcile.Plan) error {
	if err := r.asRecorded(in); err != nil {
		return err
	}
	if plan.Copy != nil && plan.Copy == in.theirs {
		return r.applyCopyOfTheirs(in, plan)
	}
	put := putting{in: in, entry: plan.Entry, copyPath: plan.CopyPath, copy: plan.Copy}
	// the loser is not on this disk: a node that has it makes the copy
	if plan.Copy != nil && r.at(in.path).held != nil {
		put = putting{in: in, entry: in.theirs}
	}
	if err := r.put(&put); err != nil {
		return err
	}
	r.finish(in, put.entry)
	return nil
}

// applyOwn is apply for a plan that this node has made under its own stamp. The path may be ignored here.
func (r *Replica) applyOwn(in *incoming, plan reconcile.Plan, op operation) error {
	if r.ignoresIncoming(in) {
		r.applyIgnored(in, plan)
	} else if err := r.apply(in, plan); err != nil {
		return err
	}
	op.entered()
	return nil
}

// finish makes e, which is now in place, the synced version.
func (r *Replica) finish(in *incoming, e *merkle.Entry) {
	h, before := r.at(in.path).held, r.tree.Get(in.path)
	if h != nil && h.debris && e.Live() || r.lineage.Replaces(e, before) {
		r.lineage.Report(in.path, lineage.Debris)
	}
	if h != nil {
		r.endHeld(in.path)
		r.paths.setChange(in.path, nil)
		r.markChanged(in.path)
	}
	if !in.own {
		r.auditIncoming(in, e)
		r.setSynced(in.path, e, in.source(e))
	}
	if r.at(in.path).is(missed) {
		r.endMisses(in.path, before, e)
	}
	if in.dirMTime != 0 && e.IsDir() {
		r.noteDirMTime(in.path, in.dirMTime)
	}
	if dir, name := merkle.SplitPath(in.path); name == ignore.Name {
		followRules(r, dir, r.rules.Adopt)
	}
	noteArrived(r, in.path, e)
	if e.IsDir() {
		r.endLeft(in.path)
		r.noteVacated(in.path)
	}
	if c, ok := reconcile.ParseCopy(in.path); ok && reconcile.IsCopy(in.path, e) {
		r.bases.NoteConflict(in.path, c.Path, e)
	}
	r.log.Debug("applied", "path", in.path, "kind", e.Kind.String())
	if !isHiddenDownload(r, in) {
		r.noteNameChanged(in.path)
	}
}

// applyCopyOfTheirs handles a conflict that this node's version wins: the peer's becomes a conflict copy.
func (r *Replica) applyCopyOfTheirs(in *incoming, plan reconcile.Plan) error {
	beside := in.asCopy(plan)
	copyPlan := reconcile.Merge(beside.path, r.tree.Get(beside.path), beside.theirs)
	if copyPlan.Entry != nil {
		if r.publishesFirst(beside.path) {
			return waitError{beside.path}
		}
		err := r.apply(beside, copyPlan)
		in.temp, in.disk = beside.temp, beside.disk // the next try reuses a symlink that was made for it
		if err != nil {
			return err
		}
		r.noteConflict(in, plan.CopyPath, plan.Copy)
	}
	if plan.Entry == nil {
		return nil
	}
	mine := r.tree.Get(in.path)
	if r.at(in.path).is(onHold) && plan.KeepsContent(mine) {
		r.applyInTree(in, plan.Entry)
		return nil
	}
	if err := r.put(&putting{in: in, entry: plan.Entry, metadata: mine != nil && merkle.SameContent(mine, plan.Entry)}); err != nil {
		return err
	}
	r.finish(in, plan.Entry)
	return nil
}

// publishesFirst reports whether a path has a local change that no peer's version may displace.
func (r *Replica) publishesFirst(path string) bool {
	p := r.at(path)
	return p.is(changedHere|beingRead) || p.held.fact() == reconcile.HeldForWord
}

// asRecorded checks that a path on disk matches its record.
func (r *Replica) asRecorded(in *incoming) error {
	if r.at(in.path).held != nil {
		return r.asUndone(in.path) // the local difference is known, and is to be displaced
	}
	if r.reread.ReadNow(in.path) {
		return errChangedHere
	}
	have := r.catalog.LastDisk(in.path)
	if have.Kind == 0 && r.catalog.Scanned() && (in.theirs.Kind == merkle.File || in.theirs.Kind == merkle.Symlink) {
		return nil // The put replaces nothing. Before the first scan, though, the same file may already be there.
	}
	info, err := r.root.Lstat(in.path)
	switch {
	case r.isAbsent(in.path, err):
		if have.Kind == 0 {
			return nil
		}
	case err != nil:
		return err
	case (folder.SameDisk(have, info) || have.Kind == merkle.Dir && info.Kind == beneath.Dir && have.Mode == info.Mode) &&
		r.attributesAsRecorded(in.path, info):
		return nil
	}
	if err := r.whyNotRecorded(in.path); err != errIgnoredInTheWay || in.theirs.Live() || have.Kind != 0 {
		return err
	}
	return nil // there is nothing to delete
}

// whyNotRecorded scans a path that does not match its record, and returns why nothing can be put there.
func (r *Replica) whyNotRecorded(path string) error {
	r.scanPath(path, false)
	if now := r.folder.DiskAt(path); now.Kind != 0 && r.ignores(path, now.Kind == merkle.Dir) {
		return errIgnoredInTheWay
	}
	return errChangedHere
}

// A putting is one replacement of the file, link or directory at a path.
type putting struct {
	in       *incoming
	entry    *merkle.Entry // the new version
	copyPath string        // the conflict copy for the displaced file; "": it goes to the history
	copy     *merkle.Entry // the entry of that copy
	metadata bool          // only the metadata change, even if in has a temporary file
	over     *change       // the local change on disk, which entry includes
	idle     bool          // the disk already matches entry

	spare merkle.BlockList // of the displaced file, if a later patch can start from it
}

// put changes a path on disk to the entry, and updates the record. A new inode inherits its directory's group.
func (r *Replica) put(p *putting) error {
	before := r.catalog.LastDisk(p.in.path).Inode
	if isHiddenDownload(r, p.in) && p.over == nil {
		done := beginDownload(r, p.in.path)
		defer func() { done(r.catalog.LastDisk(p.in.path).Kind == merkle.File) }()
	}
	err := r.replace(p)
	if errors.Is(err, syscall.EXDEV) {
		err = r.putAcrossDevices(p, err)
	}
	if now := r.catalog.CurrentDisk(p.in.path); now.Kind != 0 && now.Inode != before {
		r.inheritGroup(p.in.path, p.entry)
	}
	return err
}

func (r *Replica) replace(p *putting) error {
	path, e := p.in.path, p.entry
	have := r.catalog.LastDisk(path)
	if h := r.at(path).held; h != nil {
		if have = r.folder.DiskAt(path); h.reinstated && have.Kind == merkle.File && h.disk.Kind == merkle.File {
			have = h.disk // so that an edit since asUndone is detected
		}
	}
	if p.over != nil {
		have = p.over.disk
	}
	switch {
	case e.Kind == merkle.Tombstone && have.Kind == 0:
		if r.hasLive(path) { // a directory whose name this disk cannot store
			r.paths.mark(path, deletePending)
		}
		noteMovedFar(r, path, arrivedAs(r, path, e))
		if r.isShelved(path) || r.catalog.CurrentDisk(path).Kind != 0 { // it had gone already
			r.dropDisk(path)
		}
		return nil
	case e.Kind == merkle.Tombstone && have.Kind == merkle.Dir:
		if r.at(path).held.local() && !r.tree.Get(path).IsDir() {
			r.dismissBelow(path)
		}
		return r.putNoDir(p, have)
	case e.Kind == merkle.Tombstone:
		return r.putNothing(p, have)
	case e.Kind == merkle.Dir && have.Kind == merkle.Dir:
		return r.putMode(p, have)
	case e.Kind == merkle.Dir:
		return r.putDir(p, have)
	case have.Kind == merkle.Dir:
		if r.hasLive(path) {
			return r.besideDir(p)
		}
		r.finishDeletesBelow(path)
		r.dismissBelow(path)
		if err := r.intendTemp(p); err != nil {
			return err
		}
		if err := r.intend(p, intent.ClearDir(r.change(p))); err != nil {
			return err
		}
		if err := r.removeDir(path); err != nil {
			r.scanChildren(path)
			return fmt.Errorf("%s: a directory with unsynced files is in the way: %w", path, err)
		}
		r.dropDisk(path)
		return r.putNew(p)
	case have.Kind == 0:
		return r.putNew(p)
	case p.metadata || (r.sameOnDisk(p) && !r.links.PartsFrom(path, e)):
		linked, err := r.joins(p)
		if err != nil {
			return err
		}
		if linked {
			return r.putOver(p, have)
		}
		return r.putMetadata(p, have)
	}
	return r.putOver(p, have)
}

// sameOnDisk reports whether the path holds the entry's content already.
func (r *Replica) sameOnDisk(p *putting) bool {
	mine := r.tree.Get(p.in.path)
	if h := r.at(p.in.path).held; h != nil {
		return r.holdsContent(p.in.path, p.entry)
	}
	if p.over != nil {
		return p.over.attrs.Content == p.entry.Content
	}
	here := r.catalog.CurrentDisk(p.in.path).Kind == p.entry.Kind
	return mine != nil && here && merkle.SameContent(mine, p.entry) && !r.needsOwnInode(p.in)
}

// change returns what each intent of a put says about it.
func (r *Replica) change(p *putting) intent.Change {
	c := intent.Change{Path: p.in.path, Entry: p.entry, Blocks: p.in.fetched, DirMTime: p.in.dirMTime, CopyPath: p.copyPath}
	if mine := r.tree.Get(p.in.path); mine != nil {
		c.Old = mine.Content
	}
	if p.over != nil {
		c.Old = p.over.attrs.Content
	}
	return c
}

// intend logs what is about to happen to a path, so that crash recovery recognises the outcome. It returns nil when the
// intent and the temporary file are durable: see apply_durable.go.
func (r *Replica) intend(p *putting, i index.Intent) error {
	switch err := r.appendIntent(i); {
	case err != nil || p.in.durability == flushed || p.idle:
		return err
	case p.in.durability == flushLater:
		return errUnflushed
	}
	return r.flusher.Now(p.in.toFlush()...)
}

// appendIntent writes intents to the log, all or none.
func (r *Replica) appendIntent(intents ...index.Intent) error {
	if err := r.root.At("apply.intent"); err != nil {
		return err
	}
	return r.intents.Append(intents...)
}

// inWritable runs op in the directory of path, and makes that writable meanwhile if needed. After a crash, an intent
// makes it read-only again.
func (r *Replica) inWritable(path string, op func() error) error {
	var locked beneath.Info
	err := r.folder.InWritable(path, func(dir string, info beneath.Info) error {
		locked = info
		if e := r.tree.Get(dir); e.IsDir() {
			return r.appendIntent(intent.Writable(dir, e, folder.DiskOf(info)))
		}
		return nil
	}, op)
	if locked.Kind != 0 {
		r.readBackMode(dirOf(path), locked)
	}
	return err
}

// remedyFor returns the advice for a file system error.
func remedyFor(err error) string {
	switch {
	case errors.Is(err, errIgnoredInTheWay):
		return "move it out of the way; resonate retries automatically"
	case errors.Is(err, errRulesUnread):
		return "repair the .resonateignore above it; resonate retries automatically"
	case errors.Is(err, folder.ErrNoSymlinks):
		return "replace the link with a copy of its target, or leave it: everything else still syncs"
	case folder.NoRoom(err):
		return "free some space; resonate retries automatically"
	case errors.Is(err, fs.ErrPermission):
		return "make the directory writable for this user; resonate retries automatically"
	case errors.Is(err, syscall.EROFS):
		return "mount the file system writable; resonate retries automatically"
	case shelf.MayBeName(err):
		return "this file system does not allow the name: rename it on the machine that created it"
	}
	return "resonate retries automatically"
}
