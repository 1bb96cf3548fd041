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

// retryLeftBehind retries the deletion of all kept directories, because their contents may have gone without an event.
func (sc *scanner) retryLeftBehind() {
	for dir := range sc.paths.with(keptNonEmpty) {
		if sc.catalog.Record(dir) == nil || sc.catalog.CurrentDisk(dir).Kind != merkle.Dir || sc.tree.Get(dir).Live() {
			sc.clearKeptDir(dir)
			continue
		}
		sc.paths.mark(dir, deletePending)
	}
}

// clearKeptDir clears the flag keptNonEmpty and the problem of a directory that is gone or live again. It schedules a
// scan of the directory's rule file, which was ignored while the directory was kept.
func (sc *scanner) clearKeptDir(dir string) {
	if !sc.at(dir).is(keptNonEmpty) {
		return
	}
	sc.paths.unmark(dir, keptNonEmpty)
	sc.problem(dir, "", "")
	sc.markForComparison(merkle.Join(dir, ignore.Name))
}
