package replica

import (
	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// A directory that a peer has deleted is kept while it contains files that are not synced (apply_nonemptydirs.go). This
// file notices when those may be gone, and has the deletion retried.

// recheckKeptDir is called when path is gone. If its directory was kept after a peer's deletion, that deletion is
// retried.
func (sc *scanner) recheckKeptDir(path string) {
	if dir := dirOf(path); sc.at(dir).is(keptNonEmpty) {
		sc.paths.mark(dir, deletePending)
		sc.loop.WakeIn(0)
	}
}

// retryLeftBehind retries the deletion of the directories that a peer has deleted, and that were kept here for their
// unsynced files. Those files may have gone without an event.
func (sc *scanner) retryLeftBehind() {
	for dir := range sc.paths.with(keptNonEmpty) {
		if sc.catalog.Record(dir) == nil || sc.catalog.CurrentDisk(dir).Kind != merkle.Dir || sc.tree.Get(dir).Live() {
			sc.clearKeptDir(dir)
			continue
		}
		sc.paths.mark(dir, deletePending)
	}
}

// clearKeptDir is for a directory that was kept after a peer's deletion, and is now gone or synced again. It clears the
// flag keptNonEmpty and the problem, and schedules a scan of the directory's rule file, which was ignored meanwhile.
func (sc *scanner) clearKeptDir(dir string) {
	if !sc.at(dir).is(keptNonEmpty) {
		return
	}
	sc.paths.unmark(dir, keptNonEmpty)
	sc.problem(dir, "", "")
	sc.markForComparison(merkle.Join(dir, ignore.Name))
}
