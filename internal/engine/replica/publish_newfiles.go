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

// A user may pack files into an archive and then delete them. If the small deletions overtook the large archive, peers
// would have neither for a while, and for good if this machine then left. So this file delays these changes:
//
//   - A deletion waits for the earlier new files that could replace it, judged by their sizes.
//   - A deletion waits for the earlier edits that the watcher has paused, because a script may have moved the
//     content into a log or a database. Sizes say nothing there, since other programs write to the same file.
//   - A symbolic link waits for the earlier new entries below its target, so that it never leads to half a release.
//   - A deletion below the former target of a waiting link waits for that link.
//
// Package deletionorder has the rules for sizes, and backlog_deletions.go keeps the same order on the receiver.

const (
	// newFilesPoll is how often a waiting change is checked. An open file grows without causing an event.
	newFilesPoll = 100 * time.Millisecond
	// maxWaitForOpenFile limits the wait for a file that is still open, because a recording may go on for hours.
	maxWaitForOpenFile = 10 * time.Minute
	// maxWaitForEdit limits a deletion's wait for an edit that the watcher delays. That delay is shorter, but the edit
	// may then wait for its lock.
	maxWaitForEdit = 10 * time.Second
)

// A newFileOrder decides, during one attempt to publish, which deletions and symbolic links must wait for earlier new
// files. It lists those files at most once, when the first change needs them.
type newFileOrder struct {
	pb  *publisher
	now time.Time

	entries   *newEntries                    // the entries that links may wait for; nil: not listed yet
	leaving   []leavingLink                  // filled by listUnsent
	deletions map[deletionKey]reconcile.Wait // a cache of the waits; nil: listUnsent has not run yet
}

// A leavingLink is a symbolic link whose change of target is not published yet. Until it is, the deletion of its former
// target must wait.
type leavingLink struct{ path, former string }

// A pausedEdit is the unpublished state of a file that is written so often that the watcher delays its events.
type pausedEdit struct {
	path        string
	mtime, size int64
}

// A deletionKey is equal for all deletions that wait for the same files. withOpen is true if files that are still open
// for writing count.
type deletionKey struct {
	run      *deletionorder.Run
	since    time.Time
	withOpen bool
}

// awaited returns the wait of c, if it is a deletion or a symbolic link that must not overtake an earlier new file,
// edit or link. Otherwise it returns the zero Wait. A change that has waited is released one turn after the last
// awaited file, so that it is also announced after that file.
func (o *newFileOrder) awaited(c *change) (w reconcile.Wait) {
	if o.isPlainDeletion(c) {
		w = o.awaitedByDeletion(c)
	} else if target := linkTarget(o.pb.ledger, c.path, c.attrs); target != "" {
		w = o.awaitedByLink(c, target)
	}
	waited := c.behindFiles && c.set == nil // A set is one batch, so it needs no extra turn.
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

// isPlainDeletion reports whether c is a deletion that may have to wait for new files. One that belongs to a rename, a
// replaced directory or a command does not, because it is published together with its replacement. Nor does that of an
// editor's lock file or a journal.
func (o *newFileOrder) isPlainDeletion(c *change) bool {
	return c.attrs == nil && c.set == nil && !c.ofCommand && !o.pb.backlog.endsUse(c.path)
}

// awaitedByLink returns the wait of the link c for an earlier new entry below target, or the zero Wait.
func (o *newFileOrder) awaitedByLink(c *change, target string) (none reconcile.Wait) {
	if inNewDir := dirOf(c.path) != "" && !o.pb.tree.Get(dirOf(c.path)).IsDir(); inNewDir {
		return none // The link is published with its new directory.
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

// awaitedByDeletion returns the wait of the deletion c for a link, a new file, or an edit whose events the watcher
// delays. It returns the zero Wait if there is none.
func (o *newFileOrder) awaitedByDeletion(c *change) reconcile.Wait {
	if o.deletions == nil {
		o.deletions = make(map[deletionKey]reconcile.Wait)
		o.listUnsent()
	}
	// The deletion was found after listUnsent had counted the deletions, so the next turn judges it.
	if c.run == nil {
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

// awaitedEdit returns the wait of the deletion c for an earlier edit whose events the watcher delays, or the zero Wait.
// It asks the watcher to report that edit sooner.
func (o *newFileOrder) awaitedEdit(c *change) (none reconcile.Wait) {
	i, left := slices.IndexFunc(c.edits, o.pb.isComing), maxWaitForEdit-o.now.Sub(c.dueSince)
	if i < 0 || left <= 0 {
		return none
	}
	o.pb.watcher.Prioritize()
	return reconcile.Wait{For: reconcile.ForUnsentFiles, Path: c.edits[i].path, Limit: left}
}

// pausedEdits returns the edits that the watcher is delaying now, and that will be published by themselves.
func (pb *publisher) pausedEdits() (edits []pausedEdit) {
	for _, path := range pb.watcher.Paced() {
		info, err := pb.root.Lstat(path)
		if e := (pausedEdit{path, info.MTime, info.Size}); err == nil && pb.isComing(e) {
			edits = append(edits, e)
		}
	}
	return edits
}

// isComing reports whether the edit e is still unpublished, and will be published by itself. It will not if the file is
// held, ignored, unfinished or unreadable.
func (pb *publisher) isComing(e pausedEdit) bool {
	synced := pb.catalog.CurrentDisk(e.path)
	isOlder := cmp.Or(cmp.Compare(synced.MTime, e.mtime), cmp.Compare(synced.Size, e.size)) < 0
	return synced.Kind == merkle.File && isOlder && !pb.at(e.path).is(onHold|troubled|unsteady) &&
		!pb.scanner.unfinished.Has(e.path) && !pb.catalog.Ignores(e.path, false)
}

// formerTarget returns the synced target of c, if c is a link that waits for the entries below its new target.
// Otherwise it returns "".
func (o *newFileOrder) formerTarget(c *change) string {
	target := linkTarget(o.pb.ledger, c.path, c.attrs)
	if target == "" || !c.behindFiles && !o.awaitedByLink(c, target).Exists() {
		return ""
	}
	// If the new target is below the former one, it may itself wait for a deletion there, which would be a deadlock.
	if former := syncedTarget(o.pb.ledger, c.path); !folder.Below(former)(target) {
		return former
	}
	return ""
}

// listUnsent collects what deletions may have to wait for: the new files that are open, being read or delayed, and the
// links that wait. It also adds each new deletion to the current run of deletions.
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
			if u, _ := appfiles.InRepository(path); u.Kind != appfiles.Git { // Git moves no content into a log.
				c.edits = edits()
			}
		}
	}
	unsent.Sweep(unfinished.isSent, o.now)
}
