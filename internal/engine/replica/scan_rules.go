package replica

import (
	"cmp"
	"errors"

	"resonate/internal/folder"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/appfiles/gitrepo"
	"resonate/pkg/fs/safefs"
)

// This file rereads the ignore rules when a rule file may have changed, and applies the new rules to the work in
// progress. It also tracks the mounts in the folder, whose contents are left out like ignored paths. scan_ignored.go
// explains what ignoring means.

// refreshRules rereads the rule files of dir. If one of them may be half saved, refreshRules delays the publishing of
// that file and returns true.
func (sc *scanner) refreshRules(dir string) (unsettled bool) {
	changed, err := sc.rules.Refresh(dir, ignore.Name, "", sc.forRules)
	unsettled = sc.handleRuleResult(dir, ignore.Name, changed, err)
	mounted := sc.mountView.isMounted() // a link may lead into the mount, which the daemon must not access
	sc.rules.FollowLink(dir, !mounted && sc.forRules.IsMadeHere(merkle.Join(dir, gitrepo.DirName)))
	changed, err = sc.rules.Refresh(dir, ignore.GitName, "", sc.forRules)
	return sc.handleRuleResult(dir, ignore.GitName, changed, err) || unsettled
}

// rereadOwnRules rereads the rules that depend on a path which this node has just written or removed.
func (sc *scanner) rereadOwnRules(path string) {
	dir, affects := sc.rules.DependOn(path)
	if !affects {
		return
	}
	kind := ignore.GitName
	if _, name := merkle.SplitPath(path); folder.HoldsRules(name) {
		kind = ignore.Name
	}
	changed, err := sc.rules.Refresh(dir, kind, path, sc.forRules)
	if sc.handleRuleResult(dir, kind, changed, err); changed {
		sc.markUnfetched(dir)
	}
}

// handleRuleResult acts on the result of reading the rule file name in dir. It reports or clears the file's problem,
// and applies changed rules. unsettled is true if the file may be half saved, so that its publishing is delayed.
func (sc *scanner) handleRuleResult(dir, name string, changed bool, err error) (unsettled bool) {
	path := merkle.Join(dir, name)
	beingWritten := errors.Is(err, folder.ErrBeingWritten)
	// The repair of an unusable rule file must take effect here before it is published. Otherwise it would later look
	// like a peer's change, which does not release the files that this node has ignored.
	beingRepaired := beingWritten && sc.rules.IsUnreadFile(path)
	if unsettled = beingRepaired || errors.Is(err, folder.ErrUnsettled); unsettled {
		// If the file is being read, hashed calls this again.
		if sc.paths.setChange(path, nil); sc.at(path).hashing == nil {
			sc.rest(path, &hashState{}, ruleRest)
		}
	}
	switch {
	case (unsettled || beingWritten) && !beingRepaired: // the old rules apply until the write ends
	case err != nil:
		cause, remedy := folder.RulesProblem(err)
		sc.paths.mark(path, badRules)
		sc.problems.Report(rulesOwner, path, cause, remedy)
	case sc.at(path).is(badRules):
		sc.paths.unmark(path, badRules)
		sc.problems.Clear(rulesOwner, path)
		sc.retryAll()
	}
	if dir == "" {
		sc.reportOwnRules()
	}
	if changed {
		sc.rulesChanged(dir)
	}
	sc.rules.SaveKept()
	sc.saveRules()
	return unsettled
}

// saveRules stores the last known rules in the background, if they have changed.
func (sc *scanner) saveRules() {
	if !sc.rules.Unsaved() {
		return
	}
	sc.loop.Go(func() {
		err := sc.rules.Save()
		sc.loop.Post(func() {
			if err != nil {
				sc.problems.Report(rulesOwner, folder.StateDir, err.Error(), "free space on the disk of "+sc.folder.State)
			} else if !sc.rules.Unsaved() {
				sc.problems.Clear(rulesOwner, folder.StateDir)
			}
		})
	})
}

// mountChanged is called when something was mounted or unmounted at dir, and treats that as a change of the rules.
// Files that a mount hides were not deleted, and files that it shows belong to the other file system.
func (sc *scanner) mountChanged(dir string) {
	sc.problem(dir, "", "")
	sc.rulesChanged(dirOf(dir))
}

// foundBind records that dir is a bind mount. It must be called before anything in dir is compared with the records.
func (sc *scanner) foundBind(dir string, inode uint64) {
	if sc.catalog.NoteBind(dir, inode) {
		sc.saveRules()
		sc.mountChanged(dir)
	}
}

// skipsWatch reports whether the watcher should skip the contents of dir, because it is ignored or on another file
// system. All directories are skipped while the watching is deferred, as it is on a node that runs only for one pass or
// command. Any goroutine may call skipsWatch.
func (sc *scanner) skipsWatch(dir string) bool {
	if sc.events.Deferred() || sc.rules.Ignored(dir, true) {
		return true
	}
	info, err := sc.root.Lstat(dir)
	return err == nil && !sc.rules.Holds(info.Device)
}

// rulesChanged applies the changed rules of dir: to pending changes at once, and to other paths after a scan.
func (sc *scanner) rulesChanged(dir string) {
	covers := folder.Below(dir)
	for path, c := range sc.paths.changes() {
		if covers(path) && sc.ignoresChange(c) {
			sc.recordIgnored(path)
		}
	}
	for path, h := range sc.paths.holds() {
		if covers(path) && sc.ignoresChange(h.change) {
			sc.recordIgnored(path)
		}
	}
	sc.paths.spoilStaged(dir)
	sc.withdrawer.note(dir)
	sc.replication.RulesChanged()
	for path := range sc.paths.with(inbound) {
		if covers(path) {
			sc.backlog.unavailable.retry(sc.at(path).first()) // its content may no longer be needed
			sc.resume(path)
		}
	}
	sc.watcher.Recheck(cmp.Or(dir, "."))
}

// reportOwnRules warns the user if this machine's own patterns cannot be used.
func (sc *scanner) reportOwnRules() { sc.problem(sc.rules.OwnProblem()) }

// noteLocalLink notes whether path is a symlink or junction on a disk where this node cannot create symlinks. The
// target of such a link means nothing to other machines. So the link is left out like a mount, and a synced path that
// it has replaced does not count as deleted.
func (sc *scanner) noteLocalLink(path string, kind safefs.Kind) {
	if sc.unstorable.LacksSymlinks() && sc.rules.NoteLink(path, kind == safefs.Symlink) {
		sc.mountChanged(path)
	}
}
