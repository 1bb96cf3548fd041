package replica

import (
	"slices"
	"strings"

	"resonate/folder"
	"resonate/merkle"
	"resonate/replica/internal/core/disk/evidence"
	"resonate/replica/internal/core/safety/hold"
)

// asUndone checks that nothing new was written at a path whose change is being undone.
func (r *Replica) asUndone(path string) error {
	h := r.at(path).held
	if h == nil || !h.Reverting {
		return nil
	}
	if info, err := r.root.Lstat(path); err != nil || folder.SameDisk(h.disk, info) {
		return nil
	}
	r.markForScan(path)
	return errChangedHere
}

// holdsContent reports whether the held change at path is a file with the content of e, which then needs no fetch.
func (r *Replica) holdsContent(path string, e *merkle.Entry) bool {
	h := r.at(path).held
	if !h.local() || h.attrs == nil || h.attrs.Kind != merkle.File || e.Kind != merkle.File || h.attrs.Content != e.Content {
		return false
	}
	info, err := r.root.Lstat(path)
	return err == nil && r.verdict(h.disk, info, evidence.Evidence{Writes: evidence.SuspectedIf(!h.keepBlocks)}).SameContentAndMode()
}

// endHeld ends a hold when the synced version is back. It marks an undone path as reverted while others are held.
func (r *Replica) endHeld(path string) {
	why := r.at(path).held.why()
	undone := why.Is(hold.Burst) && why.Reverting
	r.dropHold(path)
	if r.paths.count(onHold) == 0 {
		r.paths.unmarkAll(reverted)
	} else if undone {
		r.paths.mark(path, reverted)
	}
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
		r.dropHold(dir)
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
	err := r.placer.InWritable(path, func() error {
		if r.folder.DiskAt(path).Kind == merkle.Dir {
			return r.placer.Direct.RemoveEmpty("revert.rmdir", path)
		}
		if err := r.probe().Check(path); err != nil {
			return err
		}
		return r.placer.Direct.ToHistory(path)
	})
	if folder.IgnoreMissing(err) != nil {
		r.log.Warn("the held local change is kept", "path", path, "cause", err)
		return false
	}
	r.dropHold(path)
	r.problem(path, "", "")
	r.noteLeftShrank(path)
	r.resume(path)
	return true
}
