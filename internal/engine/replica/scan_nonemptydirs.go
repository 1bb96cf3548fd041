package replica

import (
	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// This file notices when a directory that was left behind may be removable: see apply_nonemptydirs.go.

// recheckKeptDir notes that path is gone. If its directory was left behind, that may be removable now.
func (sc *scanner) recheckKeptDir(path string) {
	if dir := dirOf(path); sc.at(dir).is(keptNonEmpty) {
		sc.paths.mark(dir, deletePending)
		sc.loop.WakeIn(0)
	}
}

// retryLeftBehind retries the deletion of the directories that were left behind: their contents may be gone.
func (sc *scanner) retryLeftBehind() {
	for dir := range sc.paths.with(keptNonEmpty) {
		if sc.catalog.Record(dir) == nil || sc.catalog.CurrentDisk(dir).Kind != merkle.Dir || sc.tree.Get(dir).Live() {
			sc.clearKeptDir(dir)
			continue
		}
		sc.paths.mark(dir, deletePending)
	}
}

// clearKeptDir notes that a directory that was left behind is gone or live again. Its rule file is no longer ignored.
func (sc *scanner) clearKeptDir(dir string) {
	if !sc.at(dir).is(keptNonEmpty) {
		return
	}
	sc.paths.unmark(dir, keptNonEmpty)
	sc.problem(dir, "", "")
	sc.markForComparison(merkle.Join(dir, ignore.Name))
}
