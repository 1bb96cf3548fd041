package replica

import (
	"resonate/internal/folder/ignore"
	"resonate/merkle"
)

// This file notices when a directory that was left behind may be removable: see apply_leftbehind.go.

// noteLeftShrank notes that path is gone. If its directory was left behind, that may be removable now.
func (sc *scanner) noteLeftShrank(path string) {
	if dir := dirOf(path); sc.at(dir).is(leftBehind) {
		sc.paths.mark(dir, deletePending)
		sc.loop.WakeIn(0)
	}
}

// retryLeftBehind retries the deletion of the directories that were left behind: their contents may be gone.
func (sc *scanner) retryLeftBehind() {
	for dir := range sc.paths.with(leftBehind) {
		if sc.catalog.Record(dir) == nil || sc.catalog.CurrentDisk(dir).Kind != merkle.Dir || sc.tree.Get(dir).Live() {
			sc.endLeft(dir)
			continue
		}
		sc.paths.mark(dir, deletePending)
	}
}

// endLeft notes that a directory that was left behind is gone or live again. Its rule file is no longer ignored.
func (sc *scanner) endLeft(dir string) {
	if !sc.at(dir).is(leftBehind) {
		return
	}
	sc.paths.unmark(dir, leftBehind)
	sc.problem(dir, "", "")
	sc.markForComparison(merkle.Join(dir, ignore.Name))
}
