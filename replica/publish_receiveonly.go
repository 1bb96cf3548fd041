package replica

import (
	"errors"
	"slices"
	"strings"
	"time"

	"resonate/beneath"
	"resonate/folder"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/evidence"
)

// A receive-only node holds and reports each local change. A held change is in no tree, so the trees still become equal
// and no node waits for it. The user may revert it, and a peer's newer version replaces it, because a backup follows
// its original. In both cases the local file goes to the history. It stays held if that version changes nothing.

var errOnlyReceives = errors.New("this node is receive-only, and sends no changes: undo them with resonate held revert, or run without -mode receive")

// staysHeld reports whether a change stays held until the user reverts it. Nothing waits for that.
func (h *heldChange) staysHeld() bool { return h != nil && h.kind == heldLocal && !h.reinstated }

// local reports whether a held change is one that was made on a node that only receives.
func (h *heldChange) local() bool { return h != nil && h.kind == heldLocal }

// holdLocal holds a change on a receive-only node, unless it is implied or changes nothing. It reports whether it did.
func (r *Replica) holdLocal(c *change) bool {
	if r.o.Mode != Receive || c.cause == reconcile.Implied {
		return false
	}
	r.completeChange(c)
	synced := r.tree.Get(c.path)
	if r.unseenHere(c) {
		synced = nil
	}
	if reconcile.Publish(synced, c.attrs, reconcile.Author{}) == nil {
		r.paths.setHeld(c.path, nil)
		return false
	}
	h := r.at(c.path).held
	if h == nil {
		h = r.holdChange(c, heldLocal, time.Now())
		r.emitHeld(c.path)
		r.log.Debug("local change is held: this node is receive-only", "path", c.path)
	}
	h.note(c)
	r.resume(c.path) // a waiting version of a peer replaces it
	return true
}

// holdsAsFound reports whether a file is as it was when its change was held. Then it need not be read again.
func (r *Replica) holdsAsFound(path string, info beneath.Info, scan bool) bool {
	h := r.at(path).held
	return h.staysHeld() && h.attrs != nil && folder.SameDisk(h.disk, info) && !r.attributesStale(h.disk, info, !scan) && !evidence.TouchedSince(h.disk, info) &&
		(scan || !r.tick.ReadInTick(h.disk))
}

// holdsContent reports whether the held change at path is a file with the content of e, which then needs no fetch.
func (r *Replica) holdsContent(path string, e *merkle.Entry) bool {
	h := r.at(path).held
	if !h.local() || h.attrs == nil || h.attrs.Kind != merkle.File || e.Kind != merkle.File || h.attrs.Content != e.Content {
		return false
	}
	info, err := r.root.Lstat(path)
	return err == nil && folder.SameDisk(h.disk, info) && !evidence.TouchedSince(h.disk, info) && (h.keepBlocks || !r.tick.ReadInTick(h.disk))
}

// undoInWay undoes a local change where a peer's version needs a directory. It returns true if the version must wait.
func (r *Replica) undoInWay(dir string) bool {
	h := r.at(dir).held
	if !h.local() {
		return false
	}
	e, isDir := r.tree.Get(dir), r.folder.DiskAt(dir).Kind == merkle.Dir
	switch {
	case isDir && e.IsDir():
		return false
	case e.Live(): // a displaced file becomes a conflict copy, so it must be on disk
		r.reinstate(dir)
		return true
	case len(r.at(dir).incoming) > 0:
		return true
	case isDir:
		r.paths.setHeld(dir, nil)
		return false
	}
	return !r.dismiss(dir)
}

// dismissBelow dismisses the held new paths below a directory that is about to be replaced.
func (r *Replica) dismissBelow(path string) {
	if r.o.Mode != Receive {
		return
	}
	covers := folder.Below(path)
	var which []string
	for p, h := range r.paths.holds() {
		if h.local() && p != path && covers(p) && !r.tree.Get(p).Live() {
			which = append(which, p)
		}
	}
	r.dismissAll(which)
}

// dismissAll dismisses paths, children before parents, and returns how many are gone.
func (r *Replica) dismissAll(paths []string) (n int) {
	slices.SortFunc(paths, func(a, b string) int { return strings.Compare(b, a) })
	for _, path := range paths {
		if r.dismiss(path) {
			n++
		}
	}
	return n
}

// dismiss moves a held new file to the history, or removes a held new directory if it is empty. It reports success.
func (r *Replica) dismiss(path string) bool {
	err := r.inWritable(path, func() error {
		if r.folder.DiskAt(path).Kind == merkle.Dir {
			return r.root.RemoveDir("revert.rmdir", path)
		}
		return r.temps.Archive(path, path)
	})
	if folder.IgnoreMissing(err) != nil {
		r.log.Warn("the held local change is kept", "path", path, "cause", err)
		return false
	}
	r.paths.setHeld(path, nil)
	r.markChanged(path)
	r.problem(path, "", "")
	r.noteLeftShrank(path)
	r.resume(path)
	return true
}

// scanHeld finds the held paths that are gone. A full scan misses them, because they have no record.
func (r *Replica) scanHeld(dir string) {
	covers := folder.Below(dir)
	for path, h := range r.paths.holds() {
		if (h.staysHeld() || h.ofCopy()) && h.attrs != nil && covers(path) {
			if _, err := r.root.Lstat(path); folder.Absent(err) {
				r.scanPath(path, true)
			}
		}
	}
}
