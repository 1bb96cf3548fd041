package replica

import (
	"slices"

	"resonate/internal/engine/state/catalog"
	"resonate/internal/folder/ignore"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A directory that a peer has deleted (apply_deleteddirs.go) stays on this disk while it contains files that are not
// synced, such as ignored or held ones. It then has the flag keptNonEmpty. scan_nonemptydirs.go notices when those
// files are gone.

// removeDeletedDir removes a directory that is deleted in the tree, if it is empty or contains only its old
// .resonateignore.
func (ap *applier) removeDeletedDir(dir string) error {
	file := merkle.Join(dir, ignore.Name)
	entries, err := ap.root.ReadDir(dir)
	if err == nil && len(entries) == 1 && entries[0].Name == ignore.Name && !ap.tree.Get(file).Live() {
		if err := ap.placer.Direct.ToHistory(file); err != nil {
			return err
		}
	}
	return ap.placer.RemoveDir(dir)
}

// keepNonEmptyDir keeps a directory that a peer has deleted. It reports a problem, unless the directory contains only
// ignored paths and other kept directories.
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

// findLeft resumes the deletions of directories that an earlier run could not finish. It marks the directories that
// have a record, but no live entry.
func (ap *applier) findLeft() {
	for path := range ap.catalog.RecordsWhere(func(rec *catalog.Record) bool { return rec.Kind == merkle.Dir }) {
		if !ap.tree.Get(path).Live() {
			ap.paths.mark(path, keptNonEmpty)
			ap.paths.mark(path, deletePending)
		}
	}
}
