package replica

import (
	"slices"
	"strings"

	"resonate/internal/engine/disk/changecheck"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/folder"
	"resonate/merkle"
)

// This file handles a held local change (approvals.go) that is at the path of an incoming version, or in its way. That
// happens when the change is being undone, and on a receive-only node. To dismiss a held new path means to remove it
// from the folder: a file goes to the history.

// asUndone returns errChangedHere if the held change at path is being undone, and the user has written to the path
// since the change was found. An undo must not discard that new work.
func (ap *applier) asUndone(path string) error {
	h := ap.at(path).held
	if h == nil || !h.Reverting {
		return nil
	}
	return ap.verifyHeldUnchanged(h)
}

// verifyHeldUnchanged checks that the file of h is as it was when h was found. If not, it schedules a scan and returns
// errChangedHere.
func (ap *applier) verifyHeldUnchanged(h *heldChange) error {
	if info, err := ap.root.Lstat(h.path); err != nil || folder.SameDisk(h.disk, info) {
		return nil
	}
	ap.markForScan(h.path)
	return errChangedHere
}

// holdsContent reports whether the held change at path is a file with the content of e, which then needs no fetch.
func (ap *applier) holdsContent(path string, e *merkle.Entry) bool {
	h := ap.at(path).held
	if !h.local() || h.attrs == nil || h.attrs.Kind != merkle.File || e.Kind != merkle.File || h.attrs.Content != e.Content {
		return false
	}
	info, err := ap.root.Lstat(path)
	return err == nil && ap.scanner.verdict(h.disk, info, changecheck.Evidence{Writes: changecheck.SuspectedIf(!h.keepBlocks)}).SameContentAndMode()
}

// endHeld forgets the local change that was held back at path, after a synced version has replaced it. If that has
// undone a burst's change, the path gets the flag reverted until no change is held any more.
func (ap *applier) endHeld(path string) {
	why := ap.at(path).held.why()
	undone := why.Is(hold.Burst) && why.Reverting
	ap.dropHold(path)
	if ap.paths.count(onHold) == 0 {
		ap.paths.unmarkAll(reverted)
	} else if undone {
		ap.paths.mark(path, reverted)
	}
}

// clearHeldParent removes a held local change at dir, where a peer's version needs a directory. A user's work becomes a
// conflict copy, and any other change is undone. It returns true if the version must wait.
func (ap *applier) clearHeldParent(dir string) bool {
	h := ap.at(dir).held
	if !h.local() {
		return false
	}
	if ap.keepsWork(dir) {
		if err := ap.setAsideLocal(dir); err != nil {
			ap.problem(dir, "a peer has a directory of this name, and this file cannot become a conflict copy: "+err.Error(), "close or rename it")
			return true
		}
		return ap.clearHeldParent(dir)
	}
	e, isDir := ap.tree.Get(dir), ap.folder.DiskAt(dir).Kind == merkle.Dir
	switch {
	case isDir && e.IsDir():
		return false
	case e.Live(): // a displaced file becomes a conflict copy, so it must be on disk
		ap.backlog.reinstate(dir)
		return true
	case len(ap.at(dir).incoming) > 0:
		return true
	case isDir:
		ap.dropHold(dir)
		return false
	}
	return !ap.dismiss(dir)
}

// dismissBelow clears a directory that is about to be replaced on a receive-only node. The paths that were created in
// it locally are removed, and files go to the history. A user's work that needs a conflict copy stays.
func (ap *applier) dismissBelow(path string) {
	if ap.o.Mode != Receive {
		return
	}
	covers := folder.Below(path)
	var which []string
	for p, h := range ap.paths.holds() {
		if h.local() && p != path && covers(p) && !ap.tree.Get(p).Live() && !ap.keepsWork(p) {
			which = append(which, p)
		}
	}
	ap.dismissAll(which)
}

// dismissAll removes new local paths whose publication is held back, children before parents, and returns how many are
// gone. Files go to the history.
func (ap *applier) dismissAll(paths []string) (n int) {
	slices.SortFunc(paths, func(a, b string) int { return strings.Compare(b, a) })
	for _, path := range paths {
		if ap.dismiss(path) {
			n++
		}
	}
	return n
}

// dismiss moves a held new file to the history, or removes a held new directory if it is empty. It reports success.
func (ap *applier) dismiss(path string) bool {
	err := ap.placer.InWritable(path, func() error {
		if ap.folder.DiskAt(path).Kind == merkle.Dir {
			return ap.placer.Direct.RemoveEmpty("revert.rmdir", path)
		}
		if err := ap.mountView.probe().Check(path); err != nil {
			return err
		}
		return ap.placer.Direct.ToHistory(path)
	})
	if folder.IgnoreMissing(err) != nil {
		ap.log.Warn("the held local change is kept", "path", path, "cause", err)
		return false
	}
	ap.dropHold(path)
	ap.problem(path, "", "")
	ap.scanner.recheckKeptDir(path)
	ap.resume(path)
	return true
}
