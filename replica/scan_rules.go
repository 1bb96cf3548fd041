package replica

import (
	"cmp"
	"errors"
	"strings"

	"resonate/beneath"
	"resonate/folder"
	"resonate/ignore"
	"resonate/internal/files/rulefiles"
	"resonate/merkle"
)

// refreshRules rereads the rule files of a directory. If one may be half saved, it delays its publishing and returns
// true.
func (r *Replica) refreshRules(dir string) (unsettled bool) {
	changed, err := r.rules.Refresh(dir)
	unsettled = r.followRules(dir, ignore.Name, changed, err)
	changed, err = r.ruleFiles.Refresh(dir, false)
	return r.followRules(dir, rulefiles.GitName, changed, err) || unsettled
}

// rereadOwnRules rereads the rules that depend on a path which this node has just written or removed.
func (r *Replica) rereadOwnRules(path string) {
	var changed bool
	var err error
	dir, affects := r.ruleFiles.DependOn(path)
	switch _, name := merkle.SplitPath(path); {
	case folder.HoldsRules(name):
		changed, err = r.rules.Adopt(dir)
		r.followRules(dir, ignore.Name, changed, err)
	case affects:
		changed, err = r.ruleFiles.Receive(dir, strings.HasPrefix(name, rulefiles.GitName), func(path string, info beneath.Info) bool {
			have := r.catalog.LastDisk(path)
			return have.Kind == merkle.Dir && info.Kind == beneath.Dir || folder.SameDisk(have, info)
		})
		r.followRules(dir, rulefiles.GitName, changed, err)
	}
	if changed {
		r.markUnfetched(dir)
	}
}

// followRules acts on the result of reading one rule file.
func (r *Replica) followRules(dir, name string, changed bool, err error) (unsettled bool) {
	path := merkle.Join(dir, name)
	switch unsettled = errors.Is(err, folder.ErrUnsettled); {
	case unsettled:
		if r.paths.setChange(path, nil); r.at(path).hashing == nil { // else hashed calls this again
			r.rest(path, &hashState{}, ruleRest)
		}
	case errors.Is(err, folder.ErrBeingWritten) && !r.ruleFiles.Unread(path): // the old rules apply until the write ends
	case err != nil:
		cause, remedy := folder.RulesProblem(err)
		r.paths.mark(path, badRules)
		r.problems.Report(rulesOwner, path, cause, remedy)
	case r.at(path).is(badRules):
		r.paths.unmark(path, badRules)
		r.problems.Clear(rulesOwner, path)
		r.retryAll()
	}
	if dir == "" {
		r.reportOwnRules()
	}
	if changed {
		r.rulesChanged(dir)
	}
	r.saveRules()
	return unsettled
}

// saveRules stores the last known rules in the background, if they have changed.
func (r *Replica) saveRules() {
	if !r.rules.Unsaved() {
		return
	}
	r.loop.Go(func() {
		err := r.rules.Save()
		r.loop.Post(func() {
			if err != nil {
				r.problems.Report(rulesOwner, folder.StateDir, err.Error(), "free space on the disk of "+r.folder.State)
			} else if !r.rules.Unsaved() {
				r.problems.Clear(rulesOwner, folder.StateDir)
			}
		})
	})
}

// mountChanged follows a change of the mounts in the folder. Files that a mount hides were not deleted, and files that
// it shows belong to the other file system.
func (r *Replica) mountChanged(dir string) {
	r.problem(dir, "", "")
	r.rulesChanged(dirOf(dir))
}

// foundBind records a bind mount, before anything in it is compared with the records.
func (r *Replica) foundBind(dir string, inode uint64) {
	if r.catalog.NoteBind(dir, inode) {
		r.saveRules()
		r.mountChanged(dir)
	}
}

// skipsWatch reports whether the watcher should skip a directory's contents. Any goroutine may call it. A
// carried folder is scanned at each pass, and has no daemon in between.
func (r *Replica) skipsWatch(dir string) bool {
	if r.folder.Carried || r.rules.Ignored(dir, true) {
		return true
	}
	info, err := r.root.Lstat(dir)
	return err == nil && !r.rules.Holds(info.Device)
}

// rulesChanged applies the changed rules of dir: to pending changes at once, and to other paths after a scan.
func (r *Replica) rulesChanged(dir string) {
	covers := folder.Below(dir)
	for path, c := range r.paths.changes() {
		if covers(path) && r.ignoresChange(c) {
			r.markIgnored(path)
		}
	}
	for path, h := range r.paths.holds() {
		if covers(path) && r.ignoresChange(h.change) {
			r.markIgnored(path)
		}
	}
	r.spoilStaged(dir)
	for path := range r.paths.with(inbound) {
		if covers(path) {
			r.resume(path)
		}
	}
	r.watcher.Recheck(cmp.Or(dir, "."))
}

// reportOwnRules warns the user if the meaning of this machine's own patterns is unclear.
func (r *Replica) reportOwnRules() { r.problem(r.rules.OwnProblem()) }

// noteLocalLink notes whether path is a link on a disk where this node cannot create any, such as a junction. Its
// target means nothing to other machines. So it is left out like a mount, and what it has replaced is not deleted.
func (r *Replica) noteLocalLink(path string, kind beneath.Kind) {
	if r.shelf.LacksSymlinks() && r.rules.NoteLink(path, kind == beneath.Symlink) {
		r.mountChanged(path)
	}
}
