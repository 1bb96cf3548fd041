package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// Most editors close a file after reading it, and may save their old text over a peer's version, or under a name that a
// peer has removed. Package editors detects that. This file tells it which files were in use when a version was
// applied.

// useOf returns the signs that an editor has the file at path loaded, although the file is not open now: a version has
// had to wait for the file, or an office program has a lock file for it.
func (ap *applier) useOf(path string) (use editors.Use) {
	use.Since, use.Waited = ap.waits.Since(path)
	if in := ap.at(path).first(); in != nil && (!use.Waited || in.receivedAt.Before(use.Since)) {
		use.Since, use.Waited = in.receivedAt, use.Waited || in.metWriter
	}
	lock := editors.OfficeLockFile(path)
	use.Locked = ap.isOwnLock(lock) || ap.editors.WroteLock(lock)
	return use
}

// wasInUse reports whether an editor may save the file at path again after a peer's rename or deletion. Unlike useOf,
// it counts the lock file of any known editor.
func (ap *applier) wasInUse(path string) bool {
	locks := editors.LockFiles(path)
	return ap.useOf(path).Waited || slices.ContainsFunc(locks[:], ap.isOwnLock)
}

// isOwnLock reports whether an editor on this machine has a lock file at path.
func (ap *applier) isOwnLock(path string) bool {
	e := ap.tree.Get(path)
	return ap.at(path).is(unpublished) || e.Live() && (e.Version.Origin().Node == ap.self || ap.editors.WroteLock(path))
}

// filesInUse returns the files at and below top that programs have open, or for which an editor here has a lock file.
// In a large directory it checks only the lock files.
func (ap *applier) filesInUse(top string) (files []string) {
	probe, asksSystem := ap.mountView.probe(), !ap.isLargeTree(top)
	if !ap.tree.Get(top).IsDir() {
		if ap.wasInUse(top) || probe.IsOpen(top) {
			return []string{top}
		}
		return nil
	}
	for path := range ap.tree.PathsBelow(top) {
		if document := editors.DocumentOf(path); document != "" && ap.isOwnLock(path) {
			files = append(files, document)
		} else if asksSystem && ap.tree.Kind(path) == merkle.File && probe.IsOpen(path) {
			files = append(files, path)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// noteRemoved tells package editors that a peer's version e has removed the file at path, and gives it the new name if
// that was part of a rename.
func (ap *applier) noteRemoved(path string, e *merkle.Entry) {
	if editors.DocumentOf(path) != "" && ap.isOwnLock(path) {
		ap.editors.LockRemoved(path)
	}
	if e.Live() || !ap.wasInUse(path) {
		return
	}
	to, note := ap.notes.NewName(path, ap.tree.Get(path), e)
	if note == nil {
		to = ""
	}
	ap.editors.Removed(path, to)
}

// reportRestoredNames finds the files that a program has saved under their old names after a peer's rename or deletion,
// and records them so that resonate conflicts lists them.
func (ap *applier) reportRestoredNames(now time.Time) {
	for _, split := range ap.editors.CheckFiles(now, ap.mountView.probe().IsOpen) {
		if split.New == "" || !ap.tree.Get(split.New).Live() {
			ap.splits.Returned(split.Old)
			continue
		}
		ap.log.Warn("a program has saved a file under its old name, after a peer had renamed it", "path", split.Old, "new_name", split.New,
			"remedy", "see resonate conflicts")
		if err := ap.notes.Record(reconcile.Over, split.Old, split.New); err != nil {
			ap.log.Debug("a move leaves no note", "from", split.Old, "to", split.New, "cause", err)
		}
	}
	if wait, unsaved := ap.editors.Unsaved(now); unsaved {
		ap.loop.WakeIn(wait)
	}
}
