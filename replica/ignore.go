package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"resonate/beneath"
	"resonate/control"
	"resonate/folder"
	"resonate/ignore"
	"resonate/internal/files/rulefiles"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/state/catalog"
	"resonate/replica/internal/core/state/loop"
)

// Ignored paths follow one rule: a local change never changes the tree, and a peer's change changes the tree but never
// the disk. So all trees become equal, whatever each machine ignores, and ignoring a path deletes it nowhere. An entry
// that is not on disk is fetched once no rule matches it. While a path is ignored, its record has the flag Ignored, so
// a file that goes missing does not count as deleted.

// errIgnoredInTheWay reports that an ignored file is at the path of a peer's version.
var errIgnoredInTheWay = errors.New("an ignored file is in the way, and is never replaced")

func (r *Replica) ignores(path string, isDir bool) bool {
	r.trash.Examine(path)
	return r.catalog.Ignores(path, isDir)
}

// foundIgnored handles an ignored path that exists on disk.
func (r *Replica) foundIgnored(path string, info beneath.Info, scan bool) {
	r.rules.NoteIgnored(path, info.Kind == beneath.Dir)
	if r.rules.Mounted(path) {
		r.reportLeftOut(path, info)
	} else if len(r.at(path).incoming) == 0 {
		r.problem(path, "", "")
	}
	if have := r.catalog.CurrentDisk(path).Kind; have != 0 && (have == merkle.Dir) != (info.Kind == beneath.Dir) && !r.catalog.IgnoresKnown(path) {
		r.foundMissing(path, scan) // an ignored file of another kind has replaced the synced one
		return
	}
	r.markIgnored(path)
	if rec := r.catalog.Record(path); info.Kind == beneath.Dir || (rec != nil && rec.Disk().Kind == merkle.Dir) {
		for below := range r.tree.All(path) {
			r.markIgnored(below)
		}
	}
	r.resume(path)
}

// hidesIgnoredDir reports, also to the user, whether a file has the name of a synced directory that is ignored here.
// The file cannot be sent: a directory wins a conflict, and this node would not apply that.
func (r *Replica) hidesIgnoredDir(path string, info beneath.Info) bool {
	if info.Kind == beneath.Dir || !r.tree.Get(path).IsDir() || !r.ignores(path, true) {
		return false
	}
	r.problem(path, "other machines have a directory of this name, which is ignored here", "rename this file")
	return true
}

// markIgnored marks a path as ignored. It drops an unpublished change there, and later changes do not count.
// Beside a rule file that was never readable, they count when that is repaired or deleted.
func (r *Replica) markIgnored(path string) {
	r.paths.setChange(path, nil)
	reverting := r.at(path).held.why().Reverting
	r.dropHold(path)
	if reverting {
		r.withdraw(path)
	}
	if rec := r.catalog.Record(path); rec != nil && rec.Disk().Kind != 0 && !rec.Ignored && !r.rules.Unread(path) {
		rec.Ignored = true
		rec.Acquit()
		r.markChanged(path)
	}
}

// missingIgnored handles a missing path that is left out, or is or was ignored. It returns false if this is a deletion.
func (r *Replica) missingIgnored(path string) bool {
	r.noteLeftShrank(path)
	r.selection.NoteMissing(path)
	r.leaveToOthers(path)
	r.reviewClash(path)
	rec := r.catalog.Record(path)
	if r.catalog.IgnoresKnown(path) {
		r.markIgnored(path)
		r.resume(path)
		return true
	}
	r.paths.unmark(path, leftBehind)
	if rec != nil && (rec.Ignored || rec.Behind) { // whoever has removed it has not seen the synced version
		r.dropDisk(path)
	}
	if rec == nil || rec.Disk().Kind == 0 {
		if h := r.at(path).held; h.fact() == reconcile.Undoing && h.attrs == nil { // it is as it was found
			return true
		}
		r.unchanged(path)
		r.markMissing(path)
		return true
	}
	return false
}

// noteLeftShrank notes that path is gone. If its directory was left behind, that may be removable now.
func (r *Replica) noteLeftShrank(path string) {
	if dir := dirOf(path); r.at(dir).is(leftBehind) {
		r.paths.mark(dir, deletePending)
		r.loop.WakeIn(0)
	}
}

// unmarkIgnored unmarks a path that is no longer ignored. It returns true if a newer version is about to replace it.
func (r *Replica) unmarkIgnored(path string, info beneath.Info) bool {
	rec := r.catalog.Record(path)
	if rec == nil || (!rec.Ignored && !rec.Behind) {
		return false
	}
	rec.Ignored = false
	r.markChanged(path)
	if !rec.Behind {
		return false
	}
	if !folder.SameDisk(rec.Disk(), info) || !r.tree.Get(path).Live() {
		r.dropDisk(path)
		return false
	}
	r.markMissing(path)
	r.resume(path)
	return true
}

// markRevived marks what is missing in a directory whose entry was before. While that was deleted, nothing in it was
// wanted here.
func (r *Replica) markRevived(dir string, before *merkle.Entry) {
	if before.Live() {
		return
	}
	for name, e := range r.tree.Children(dir) {
		if !e.Live() {
			continue
		}
		if before == nil && !r.catalog.Seen().Covers(e.Version.Vector) { // else it has outlasted the tombstone
			continue
		}
		if path := merkle.Join(dir, name); r.isUnfetched(path) {
			r.markMissing(path)
			r.markUnfetched(path)
		}
	}
}

// isUnfetched reports whether a path is not on this disk, although no rule or local change keeps it away.
func (r *Replica) isUnfetched(path string) bool {
	return r.catalog.LastDisk(path).Kind == 0 && !r.at(path).is(unpublished) && !r.isShelved(path) && !r.catalog.IgnoresKnown(path)
}

// markUnfetched has the unfetched entries below dir compared with the disk, and so fetched. A scan does that too, but
// peers' waits and passes would end before it.
func (r *Replica) markUnfetched(dir string) {
	for path, e := range r.tree.All(dir) {
		if e.Live() && r.isUnfetched(path) {
			r.markForComparison(path)
		}
	}
}

// unseenHere reports whether a change was made without knowledge of the synced version of its path.
func (r *Replica) unseenHere(c *change) bool {
	synced := r.tree.Get(c.path)
	_, savedUnseen := r.savedOn(c)
	return savedUnseen || reconcile.Unseen(synced, r.catalog.CurrentDisk(c.path).Kind, c.attrs) ||
		c.attrs != nil && r.expected.Unseen(c.path) && reconcile.Destroys(synced, c.attrs)
}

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

// ignoresChange reports whether what was found at a path is ignored.
func (r *Replica) ignoresChange(c *change) bool {
	if c.attrs != nil {
		return r.ignores(c.path, c.attrs.Kind == merkle.Dir)
	}
	return r.catalog.IgnoresKnown(c.path)
}

// ignoresPart reports whether a path at or below from is ignored here, or would be after a move to to ("": no move). An
// operation on the whole subtree is then applied, or announced, path by path. What is not selected under either name
// can follow a peer's move, but not one made here: no peer may have those files under their new names.
func (r *Replica) ignoresPart(from, to string, byPeer bool) bool {
	is := func(path string, isDir bool) bool {
		if to == "" {
			return r.catalog.IgnoresKnown(path)
		}
		there := to + path[len(from):]
		if byPeer && r.rules.LeftOut(there, isDir) {
			if !r.rules.LeftOut(path, isDir) {
				return true // it leaves this disk
			}
			if r.catalog.LeavesOut(path, isDir) {
				return r.accompanies(there) // it comes to this disk
			}
		}
		return r.catalog.IgnoresKnown(path) || r.rules.Ignored(there, isDir)
	}
	found := is(from, r.tree.Get(from).IsDir())
	for dir := range r.tree.Parents(from) {
		if found {
			break
		}
		if names := r.tree.Names(dir); r.rules.MayExclude(dir, names) || to != "" && r.rules.MayExclude(to+dir[len(from):], names) {
			for name, e := range r.tree.Children(dir) {
				found = found || e.Live() && is(merkle.Join(dir, name), e.IsDir())
			}
		}
	}
	absent := func() bool { _, err := r.root.Lstat(to); return err != nil }
	if to != "" && (byPeer || absent()) {
		r.rules.Forget(to) // the directory is not there yet, and brings its own rules
	}
	return found
}

// exposesIgnored reports whether a peer's move would take an ignored file along to a name that is not ignored.
func (r *Replica) exposesIgnored(from, to string) bool {
	defer r.rules.Forget(to)
	return r.rules.Exposes(from, to, r.isLive)
}

// hasLive reports whether a directory holds a live entry that is not skipped here. Only such an entry keeps it alive.
func (r *Replica) hasLive(dir string) bool {
	if !r.tree.HasLive(dir) {
		return false
	}
	for path, e := range r.tree.All(dir) {
		if e.Live() && !r.catalog.Skips(path, e.IsDir()) {
			return true
		}
	}
	return false
}

// removeLeft removes a directory that is deleted in the tree, if it is empty or holds only its old rule file.
func (r *Replica) removeLeft(dir string) error {
	file := merkle.Join(dir, ignore.Name)
	entries, err := r.root.ReadDir(dir)
	if err == nil && len(entries) == 1 && entries[0].Name == ignore.Name && !r.tree.Get(file).Live() {
		if err := r.placer.Direct.ToHistory(file); err != nil {
			return err
		}
	}
	return r.placer.RemoveDir(dir)
}

// leftBehindCause is the problem reported for a directory that stays although it was deleted elsewhere.
const leftBehindCause = "deleted on another machine, but kept here because it contains ignored, held or unsyncable files"

// leaveDir reports a directory that stays although a peer has deleted it.
func (r *Replica) leaveDir(dir string) {
	r.paths.mark(dir, leftBehind)
	r.problem(dir, leftBehindCause, "remove it if you no longer need its contents")
}

// findLeft marks the directories that an earlier run left on disk, and that are not live in the tree.
func (r *Replica) findLeft() {
	for path := range r.catalog.RecordsWhere(func(rec *catalog.Record) bool { return rec.Kind == merkle.Dir }) {
		if !r.tree.Get(path).Live() {
			r.paths.mark(path, leftBehind)
			r.paths.mark(path, deletePending)
		}
	}
}

// retryLeftBehind retries the deletion of the directories that were left behind: their contents may be gone.
func (r *Replica) retryLeftBehind() {
	for dir := range r.paths.with(leftBehind) {
		if r.catalog.Record(dir) == nil || r.catalog.CurrentDisk(dir).Kind != merkle.Dir || r.tree.Get(dir).Live() {
			r.endLeft(dir)
			continue
		}
		r.paths.mark(dir, deletePending)
	}
}

// endLeft notes that a directory that was left behind is gone or live again. Its rule file is no longer ignored.
func (r *Replica) endLeft(dir string) {
	if !r.at(dir).is(leftBehind) {
		return
	}
	r.paths.unmark(dir, leftBehind)
	r.problem(dir, "", "")
	r.markForComparison(merkle.Join(dir, ignore.Name))
}

// Ignored implements control.Daemon.
func (r *Replica) Ignored(context.Context) ([]control.Pattern, error) {
	var out []control.Pattern
	for _, p := range r.rules.OwnPatterns() {
		out = append(out, control.Pattern{Pattern: p})
	}
	return out, nil
}

// Ignore implements control.Daemon.
func (r *Replica) Ignore(ctx context.Context, patterns []string) (int, error) {
	for _, p := range patterns {
		if p == "" || p[0] == '#' || strings.ContainsAny(p, "\n\r\x00") || ignore.Parse("", []byte(p)).Len() == 0 {
			return 0, fmt.Errorf("invalid pattern %q: it cannot match any path: %w", p, control.ErrBadArgument)
		}
	}
	return r.changeOwn(ctx, func() (int, error) { return r.rules.AddOwn(patterns) })
}

// Unignore implements control.Daemon.
func (r *Replica) Unignore(ctx context.Context, patterns []string) (int, error) {
	return r.changeOwn(ctx, func() (int, error) { return r.rules.RemoveOwn(patterns) })
}

func (r *Replica) changeOwn(ctx context.Context, change func() (int, error)) (n int, err error) {
	return loop.Call(ctx, r.loop, func() (int, error) {
		n, err := change()
		if n > 0 {
			r.reportOwnRules()
			r.rulesChanged("")
		}
		return n, err
	})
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
