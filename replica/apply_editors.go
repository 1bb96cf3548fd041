package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/editors"
)

// This file connects package editors to the changes of the folder.

// useOf returns what shows that a program has the file at path in memory, although it is not open now.
func (r *Replica) useOf(path string) (use editors.Use) {
	use.Since, use.Waited = r.waits.Since(path)
	if in := r.at(path).first(); in != nil && (!use.Waited || in.came.Before(use.Since)) {
		use.Since, use.Waited = in.came, use.Waited || in.metWriter
	}
	lock := editors.OfficeLockFile(path)
	use.Locked = r.isOwnLock(lock) || r.editors.WroteLock(lock)
	return use
}

// wasInUse is useOf for a file that is renamed or deleted, which any editor with a lock file may save again.
func (r *Replica) wasInUse(path string) bool {
	locks := editors.LockFiles(path)
	return r.useOf(path).Waited || slices.ContainsFunc(locks[:], r.isOwnLock)
}

// isOwnLock reports whether an editor on this machine has a lock file at path.
func (r *Replica) isOwnLock(path string) bool {
	e := r.tree.Get(path)
	return r.at(path).is(unpublished) || e.Live() && (e.Version.Origin().Node == r.self || r.editors.WroteLock(path))
}

// filesInUse returns the files at and below a path that programs have open. In a large directory it goes by the lock
// files alone.
func (r *Replica) filesInUse(top string) (files []string) {
	probe, asksSystem := r.probe(), !r.isLargeTree(top)
	if !r.tree.Get(top).IsDir() {
		if r.wasInUse(top) || probe.IsOpen(top) {
			return []string{top}
		}
		return nil
	}
	for path := range r.tree.PathsBelow(top) {
		if document := editors.DocumentOf(path); document != "" && r.isOwnLock(path) {
			files = append(files, document)
		} else if asksSystem && r.tree.Kind(path) == merkle.File && probe.IsOpen(path) {
			files = append(files, path)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// noteRemoved is called when a peer's version e has removed a file, perhaps as a part of a rename.
func (r *Replica) noteRemoved(path string, e *merkle.Entry) {
	if editors.DocumentOf(path) != "" && r.isOwnLock(path) {
		r.editors.LockRemoved(path)
	}
	if e.Live() || !r.wasInUse(path) {
		return
	}
	to, note := r.notes.NewName(path, r.tree.Get(path), e)
	if note == nil {
		to = ""
	}
	r.editors.Removed(path, to)
}

// tendEditors has all nodes list the names that a save has brought back after a peer's rename or deletion.
func (r *Replica) tendEditors(now time.Time) {
	for _, split := range r.editors.Tend(now, r.probe().IsOpen) {
		if split.New == "" || !r.tree.Get(split.New).Live() {
			r.splits.Returned(split.Old)
			continue
		}
		r.log.Warn("a program has saved a file under its old name, after a peer had renamed it", "path", split.Old, "new_name", split.New,
			"remedy", "see resonate conflicts")
		if err := r.notes.Record(reconcile.Over, split.Old, split.New); err != nil {
			r.log.Debug("a move leaves no note", "from", split.Old, "to", split.New, "cause", err)
		}
	}
}
