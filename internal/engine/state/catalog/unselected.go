package catalog

import (
	"resonate/internal/folder"
	"resonate/merkle"
	"resonate/pkg/appfiles"
)

// Unselected means not downloaded. A path in an unselected directory that is on the disk is synced in both directions.
// One that is not is left out: its versions only enter the tree, and nothing on this disk deletes or replaces it.

// Unselected reports whether a path is outside the selection. It may still be on the disk.
func (cat *Catalog) Unselected(path string, isDir bool) bool {
	return cat.o.Rules.LeftOut(path, isDir)
}

// LeavesOut reports whether a path is unselected, and nothing is recorded there.
func (cat *Catalog) LeavesOut(path string, isDir bool) bool {
	return cat.Unselected(path, isDir) && cat.LastDisk(path).Kind == 0
}

// IsLeftOut reports whether a path has a synced version that is left out, even if a rule also ignores it.
func (cat *Catalog) IsLeftOut(path string) bool {
	if !cat.Unselected(path, true) { // the cheapest test
		return false
	}
	e := cat.Tree.Get(path)
	return e.Live() && cat.LeavesOut(path, e.IsDir())
}

// HasUnselectedContent reports whether an unselected directory has more on other machines than this disk has shown.
// Then it stays there when a user removes or renames it here.
func (cat *Catalog) HasUnselectedContent(dir string) bool {
	if !cat.Unselected(dir, true) || !cat.Tree.Get(dir).IsDir() {
		return false
	}
	unseen := func(path string) bool {
		rec := cat.Record(path)
		return rec == nil || rec.Kind == 0 || rec.more().standIn
	}
	for path, e := range cat.Tree.All(dir) {
		if e.Live() && unseen(path) {
			return true
		}
	}
	return unseen(dir)
}

// MayMeanFreeing reports whether a user who deletes a file may only want it off this disk. Its directory is unselected,
// and is still being freed, or else this machine has never written the file. Git and SQLite delete such files too.
func (cat *Catalog) MayMeanFreeing(path string) bool {
	if !cat.Unselected(path, false) {
		return false
	}
	e := cat.Tree.Get(path)
	u, role := appfiles.Of(path, appfiles.ByName)
	foreign := e.Live() && e.Kind != merkle.Dir && e.Version.Vector.Of(cat.o.Self) == 0
	return foreign && u.Kind != appfiles.Git && role != appfiles.Journal || folder.Below(cat.o.Rules.Freeing()...)(path)
}

// WasLeftUnsent reports whether a change of a path may be one that an earlier release did not send.
func (cat *Catalog) WasLeftUnsent(path string) bool {
	return cat.Unselected(path, true) && folder.Below(cat.o.Rules.LeftUnsent()...)(path)
}
