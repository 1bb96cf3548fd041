package replica

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"resonate/internal/engine/peers/deletionorder"
	"resonate/internal/folder"
	"resonate/internal/reconcile"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// This file keeps a local deletion behind the earlier new files that could replace it, and a link behind the earlier
// new entries below its target. Package deletionorder has the rules, and backlog_deletions.go the receiver's side.
//
// A deletion also stays behind the earlier edits that the watcher has paused, because a script may have moved its
// content into a log or a database. Sizes say nothing there, since other programs write to the same file.

const (
	newFilesPoll       = 100 * time.Millisecond // an open file grows without an event, so a waiting change checks again
	maxWaitForOpenFile = 10 * time.Minute       // a recording may go on for hours
	maxWaitForEdit     = 10 * time.Second       // a pause is shorter, but the edit may then wait for its lock
)

// A newFileOrder decides for one publishPass which changes wait for new files. It looks for those files only once, and
// only if a change asks.
type newFileOrder struct {
	pb  *publisher
	now time.Time

	entries   *newEntries                    // nil: they are not listed yet
	leaving   []leavingLink                  // listed with the unsent files
	deletions map[deletionKey]reconcile.Wait // the answers so far; nil: the unsent files are not listed yet
}

// A leavingLink waits to be published with another target. Until then, its former target must not be deleted.
type leavingLink struct{ path, former string }

// A pausedEdit is the state of a file that is written again and again, which the peers do not have yet.
type pausedEdit struct {
	path        string
	mtime, size int64
}

// A deletionKey is shared by the deletions that wait for the same files.
type deletionKey struct {
	run      *deletionorder.Run
	since    time.Time
	withOpen bool
}

// awaited returns the wait of a change for new files, if it has one. The change goes one turn after the last of them,
// so that it is also announced after them.
func (o *newFileOrder) awaited(c *change) (w reconcile.Wait) {
	if o.isPlainDeletion(c) {
		w = o.awaitedByDeletion(c)
	} else if target := linkTarget(o.pb.ledger, c.path, c.attrs); target != "" {
		w = o.awaitedByLink(c, target)
	}
	waited := c.behindFiles && c.set == nil // a set is announced as one batch
	switch c.behindFiles = w.Path != ""; {
	case c.behindFiles:
		o.pb.loop.WakeIn(newFilesPoll)
	case waited && c.wait != nil:
		w = *c.wait
		fallthrough
	case w.Exists():
		o.pb.loop.WakeIn(0)
	}
	return w
}

// isPlainDeletion reports whether c is a deletion to which the rule applies. One in a set goes with what replaces it.
func (o *newFileOrder) isPlainDeletion(c *change) bool {
	return c.attrs == nil && c.set == nil && !c.ofCommand && !o.pb.backlog.endsUse(c.path)
}

func (o *newFileOrder) awaitedByLink(c *change, target string) (none reconcile.Wait) {
	if inNewDir := dirOf(c.path) != "" && !o.pb.tree.Get(dirOf(c.path)).IsDir(); inNewDir {
		return none // it is a part of that directory
	}
	if o.entries == nil {
		o.entries = listNewEntries(o.pb.ledger)
	}
	c.dueSince = cmp.Or(c.dueSince, o.now)
	if entry := o.entries.before(target, c.dueSince); entry != "" {
		return reconcile.Wait{For: reconcile.ForLinkTarget, Path: entry}
	}
	return none
}

func (o *newFileOrder) awaitedByDeletion(c *change) reconcile.Wait {
	if o.deletions == nil {
		o.deletions = make(map[deletionKey]reconcile.Wait)
		o.listUnsent()
	}
	if c.run == nil { // it was found during this pass
		return reconcile.Wait{For: reconcile.ForUnsentFiles}
	}
	for _, link := range o.leaving {
		if folder.Below(link.former)(c.path) {
			return reconcile.Wait{For: reconcile.ForLink, Path: link.path}
		}
	}
	if w := o.awaitedEdit(c); w.Exists() {
		return w
	}
	left := maxWaitForOpenFile - o.now.Sub(c.dueSince)
	k := deletionKey{c.run, c.dueSince, left > 0 && !c.awaited && !o.pb.at(c.path).is(inbound)}
	w, known := o.deletions[k]
	if known {
		return w
	}
	if file, open := o.pb.scanner.unfinished.unsent.Awaited(k.run, k.since, k.withOpen); open {
		w = reconcile.Wait{For: reconcile.ForUnsentFiles, Path: file, Limit: left}
	} else if file != "" {
		w = reconcile.Wait{For: reconcile.ForUnsentFiles, Path: file}
	}
	o.deletions[k] = w
	return w
}

// awaitedEdit returns the wait of a deletion for a paused edit, if it has one, and prioritizes that edit.
func (o *newFileOrder) awaitedEdit(c *change) (none reconcile.Wait) {
	i, left := slices.IndexFunc(c.edits, o.pb.isComing), maxWaitForEdit-o.now.Sub(c.dueSince)
	if i < 0 || left <= 0 {
		return none
	}
	o.pb.watcher.Prioritize()
	return reconcile.Wait{For: reconcile.ForUnsentFiles, Path: c.edits[i].path, Limit: left}
}

// pausedEdits returns the paused edits that are on their way now.
func (pb *publisher) pausedEdits() (edits []pausedEdit) {
	for _, path := range pb.watcher.Paced() {
		info, err := pb.root.Lstat(path)
		if e := (pausedEdit{path, info.MTime, info.Size}); err == nil && pb.isComing(e) {
			edits = append(edits, e)
		}
	}
	return edits
}

// isComing reports whether the synced version of a file is older than e, and will be replaced without anybody's help.
func (pb *publisher) isComing(e pausedEdit) bool {
	synced := pb.catalog.CurrentDisk(e.path)
	isOlder := cmp.Or(cmp.Compare(synced.MTime, e.mtime), cmp.Compare(synced.Size, e.size)) < 0
	return synced.Kind == merkle.File && isOlder && !pb.at(e.path).is(onHold|troubled|unsteady) &&
		!pb.scanner.unfinished.Has(e.path) && !pb.catalog.Ignores(e.path, false)
}

// formerTarget returns the former target of a changed link that waits for its new one, or "".
func (o *newFileOrder) formerTarget(c *change) string {
	target := linkTarget(o.pb.ledger, c.path, c.attrs)
	if target == "" || !c.behindFiles && !o.awaitedByLink(c, target).Exists() {
		return ""
	}
	if former := syncedTarget(o.pb.ledger, c.path); !folder.Below(former)(target) { // else its target may wait for a deletion
		return former
	}
	return ""
}

// listUnsent notes the new files that are not published yet and the links that wait for them, and adds the new
// deletions to their run.
func (o *newFileOrder) listUnsent() {
	pb, unfinished := o.pb, &o.pb.scanner.unfinished
	unsent, edits := &unfinished.unsent, sync.OnceValue(pb.pausedEdits)
	for _, path := range unfinished.stillOpen() {
		if unfinished.isSent(path) || pb.at(path).is(onHold) || pb.catalog.Ignores(path, false) {
			continue
		}
		if info, err := pb.root.Lstat(path); err == nil {
			unsent.See(path, cmp.Or(info.Size, deletionorder.Buffered), true, o.now)
		}
	}
	for path, h := range pb.paths.hashings() {
		if h.dir != nil {
			unsent.See(path, deletionorder.AnySize, false, o.now)
		} else if !unfinished.isSent(path) {
			unsent.See(path, h.info.Size, !h.until.IsZero(), o.now)
		}
	}
	for path, c := range pb.paths.changes() {
		if former := o.formerTarget(c); former != "" {
			o.leaving = append(o.leaving, leavingLink{path, former})
		} else if c.attrs != nil && c.awaitsQuiet() {
			unsent.See(path, c.attrs.Size, false, o.now)
		} else if c.run == nil && o.isPlainDeletion(c) && !pb.awaitsRename(c) {
			var size int64
			if e := pb.tree.Get(path); e.Live() {
				size = e.Size
			}
			c.run, c.dueSince = unsent.AddDeletion(size, o.now), o.now
			if u, _ := appfiles.InRepository(path); u.Kind != appfiles.Git { // git moves nothing into a log
				c.edits = edits()
			}
		}
	}
	unsent.Sweep(unfinished.isSent, o.now)
}
