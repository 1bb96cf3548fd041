package replica

import (
	"slices"
	"time"

	"resonate/internal/engine/disk/editors"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file connects package editors to the changes of the folder.

// useOf returns what shows that a program has the file at path in memory, although it is not open now.
func (ap *applier) useOf(path string) (use editors.Use) {
	use.Since, use.Waited = ap.waits.Since(path)
	if in := ap.at(path).first(); in != nil && (!use.Waited || in.receivedAt.Before(use.Since)) {
		use.Since, use.Waited = in.receivedAt, use.Waited || in.metWriter
	}
	lock := editors.OfficeLockFile(path)
	use.Locked = ap.isOwnLock(lock) || ap.editors.WroteLock(lock)
	return use
}

// wasInUse is useOf for a file that is renamed or deleted, which any editor with a lock file may save again.
func (ap *applier) wasInUse(path string) bool {
	locks := editors.LockFiles(path)
	return ap.useOf(path).Waited || slices.ContainsFunc(locks[:], ap.isOwnLock)
}

// isOwnLock reports whether an editor on this machine has a lock file at path.
func (ap *applier) isOwnLock(path string) bool {
	e := ap.tree.Get(path)
	return ap.at(path).is(unpublished) || e.Live() && (e.Version.Origin().Node == ap.self || ap.editors.WroteLock(path))
}

// filesInUse returns the files at and below a path that programs have open. In a large directory it goes by the lock
// files alone.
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

// noteRemoved is called when a peer's version e has removed a file, perhaps as a part of a rename.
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

// reportRestoredNames has all nodes list the names that a save has brought back after a peer's rename or deletion.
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
