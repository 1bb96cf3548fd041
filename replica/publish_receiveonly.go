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

// A node that only receives publishes nothing that is done in its folder. It holds each local change as it is, and
// reports it. A held change is in no tree, so the trees still become equal and no node waits for it. The user may undo
// it (revert). A peer's newer version of the path replaces it, because a backup follows its original. In both cases the
// local file goes to the history, so nothing is lost. A path stays held if the newer version says nothing new about it.

// errOnlyReceives tells that what is held here cannot be published.
var errOnlyReceives = errors.New("this node is receive-only, and sends no changes: undo them with resonate held revert, or run without -mode receive")

// staysHeld tells whether a held change stays as it is until the user has it undone: nobody waits for that.
func (h *heldChange) staysHeld() bool { return h != nil && h.kind == heldLocal && !h.reinstated }

// local tells whether a held change is one that was made on a node that only receives.
func (h *heldChange) local() bool { return h != nil && h.kind == heldLocal }

// holdLocal holds a change on a node that only receives. It returns false on other nodes, and if c is implied or
// changes nothing.
func (r *Replica) holdLocal(c *change) bool {
	if r.o.Mode != Receive || c.cause == reconcile.Implied {
		return false
	}
	r.completeChange(c)
	agreed := r.tree.Get(c.path)
	if r.unseenHere(c) {
		agreed = nil
	}
	if reconcile.Publish(agreed, c.attrs, reconcile.Author{}) == nil {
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
	r.resume(c.path) // a peer's version that waits goes in over it
	return true
}

// holdsAsFound tells whether a file is as it was when its change was held. Then it need not be read again.
func (r *Replica) holdsAsFound(path string, info beneath.Info, scan bool) bool {
	h := r.at(path).held
	return h.staysHeld() && h.attrs != nil && folder.SameDisk(h.disk, info) && !r.attributesStale(h.disk, info, !scan) && !evidence.TouchedSince(h.disk, info) &&
		(scan || !r.tick.ReadInTick(h.disk))
}

// holdsContent tells whether the held change at path is a file with the content of e, which then needs no fetch.
func (r *Replica) holdsContent(path string, e *merkle.Entry) bool {
	h := r.at(path).held
	if !h.local() || h.attrs == nil || h.attrs.Kind != merkle.File || e.Kind != merkle.File || h.attrs.Content != e.Content {
		return false
	}
	info, err := r.root.Lstat(path)
	return err == nil && folder.SameDisk(h.disk, info) && !evidence.TouchedSince(h.disk, info) && (h.keepBlocks || !r.tick.ReadInTick(h.disk))
}

// undoInWay undoes a local change at a path that a peer's version needs as a directory. It returns true if the version
// must wait for that.
func (r *Replica) undoInWay(dir string) bool {
	h := r.at(dir).held
	if !h.local() {
		return false
	}
	e, isDir := r.tree.Get(dir), r.folder.DiskAt(dir).Kind == merkle.Dir
	switch {
	case isDir && e.IsDir():
		return false
	case e.Live(): // a file that makes way is kept beside it, and so it must be here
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

// dismissBelow takes what is held below a path out of the way of what is to stand there.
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

// dismissAll dismisses paths, what lies in a directory before it, and returns how many are gone.
func (r *Replica) dismissAll(paths []string) (n int) {
	slices.SortFunc(paths, func(a, b string) int { return strings.Compare(b, a) })
	for _, path := range paths {
		if r.dismiss(path) {
			n++
		}
	}
	return n
}

// dismiss removes what is held at a path where nothing is agreed. A file goes to the history. A directory goes only if
// it is empty. It returns false if something is still there.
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

// scanHeld looks for held paths that are gone, after a scan. The scan misses them, because they have no record.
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
