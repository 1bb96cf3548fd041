package replica

import (
	"slices"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A directory is left behind if a peer has deleted it, and it has files that are not synced. scan_nonemptydirs.go
// notices when those are gone.

// removeLeft removes a directory that is deleted in the tree, if it is empty or holds only its old rule file.
func (ap *applier) removeLeft(dir string) error {
	file := merkle.Join(dir, ignore.Name)
	entries, err := ap.root.ReadDir(dir)
	if err == nil && len(entries) == 1 && entries[0].Name == ignore.Name && !ap.tree.Get(file).Live() {
		if err := ap.placer.Direct.ToHistory(file); err != nil {
			return err
		}
	}
	return ap.placer.RemoveDir(dir)
}

// keepNonEmptyDir keeps a directory that a peer has deleted. That is a problem, unless all in it is ignored.
func (ap *applier) keepNonEmptyDir(dir string) {
	ap.paths.mark(dir, keptNonEmpty)
	entries, err := ap.root.ReadDir(dir)
	stuck := func(e safefs.Entry) bool {
		path := merkle.Join(dir, e.Name)
		return !ap.at(path).is(keptNonEmpty) && !ap.ignores(path, ap.root.KindAt(path, e) == safefs.Dir)
	}
	if err == nil && len(entries) > 0 && !slices.ContainsFunc(entries, stuck) {
		ap.problem(dir, "", "")
		return
	}
	ap.problem(dir, "deleted on another machine, but kept here because it contains held or unsyncable files",
		"remove it if you no longer need its contents")
}

// findLeft marks the directories that an earlier run left on disk, and that are not live in the tree.
func (ap *applier) findLeft() {
	for path := range ap.catalog.RecordsWhere(func(rec *catalog.Record) bool { return rec.Kind == merkle.Dir }) {
		if !ap.tree.Get(path).Live() {
			ap.paths.mark(path, keptNonEmpty)
			ap.paths.mark(path, deletePending)
		}
	}
}
