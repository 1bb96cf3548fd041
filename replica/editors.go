package replica

import (
	"slices"
	"time"

	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/core/disk/editors"
)

// This file connects package editors to the changes of the folder.

// wasInUse reports whether a program has the file at path in memory, although it is not open now: a version has just
// waited for it, or an editor on this machine has left its lock file.
func (r *Replica) wasInUse(path string) bool {
	if in := r.at(path).first(); in != nil && in.metWriter || r.waits.IsFor(path) {
		return true
	}
	locks := editors.LockFiles(path)
	return slices.ContainsFunc(locks[:], r.isOwnFile)
}

// isOwnFile reports whether a program on this machine has written what is at path.
func (r *Replica) isOwnFile(path string) bool {
	e := r.tree.Get(path)
	return r.at(path).is(unpublished) || e.Live() && e.Version.Origin().Node == r.self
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
		if document := editors.DocumentOf(path); document != "" && r.isOwnFile(path) {
			files = append(files, document)
		} else if asksSystem && r.tree.Kind(path) == merkle.File && probe.IsOpen(path) {
			files = append(files, path)
		}
	}
	slices.Sort(files)
	return slices.Compact(files)
}

// noteRemovedInUse is called when a peer's deletion has removed a file, which may be a part of a rename.
func (r *Replica) noteRemovedInUse(path string, deletion *merkle.Entry) {
	if deletion.Live() || r.notes.Notes.Len() == 0 || !r.wasInUse(path) {
		return
	}
	if to, note := r.notes.NewName(path, r.tree.Get(path), deletion); note != nil {
		r.editors.Renamed(path, to, []string{path})
	}
}

// savedOn returns the version on which a program has made a change, if it has not seen the synced one; otherwise nil.
func (r *Replica) savedOn(c *change) *merkle.Entry {
	synced := r.tree.Get(c.path)
	if c.attrs == nil || c.attrs.Kind != merkle.File || !reconcile.Destroys(synced, c.attrs) {
		return nil
	}
	return r.editors.MadeOn(c.path, c.disk.Inode, func() merkle.BlockList { return r.catalog.BlocksOf(c.path, synced.Content) })
}

// tendEditors leaves a note of each rename that a save has split, so that all nodes list the two names.
func (r *Replica) tendEditors(now time.Time) {
	for _, split := range r.editors.Tend(now, r.probe().IsOpen) {
		r.log.Warn("a program has saved a file under its old name, after a peer had renamed it", "path", split.Old, "new_name", split.New,
			"remedy", "see resonate conflicts")
		if err := r.notes.Record(reconcile.Over, split.Old, split.New); err != nil {
			r.log.Debug("a move leaves no note", "from", split.Old, "to", split.New, "cause", err)
		}
	}
}
