package replica

import (
	"resonate/ignore"
	"resonate/merkle"
	"resonate/replica/internal/core/state/catalog"
)

// removeLeft removes a directory that is deleted in the tree, if it is empty or holds only its old rule file.
func (r *Replica) removeLeft(dir string) error {
	file := merkle.Join(dir, ignore.Name)
	entries, err := r.root.ReadDir(dir)
	if err == nil && len(entries) == 1 && entries[0].Name == ignore.Name && !r.tree.Get(file).Live() {
		if err := r.placer.Direct.ToHistory(file); err != nil {
			return err
		}
	}
	return r.placer.RemoveDir(dir)
}

// leftBehindCause is the problem reported for a directory that stays although it was deleted elsewhere.
const leftBehindCause = "deleted on another machine, but kept here because it contains ignored, held or unsyncable files"

// leaveDir reports a directory that stays although a peer has deleted it.
func (r *Replica) leaveDir(dir string) {
	r.paths.mark(dir, leftBehind)
	r.problem(dir, leftBehindCause, "remove it if you no longer need its contents")
}

// findLeft marks the directories that an earlier run left on disk, and that are not live in the tree.
func (r *Replica) findLeft() {
	for path := range r.catalog.RecordsWhere(func(rec *catalog.Record) bool { return rec.Kind == merkle.Dir }) {
		if !r.tree.Get(path).Live() {
			r.paths.mark(path, leftBehind)
			r.paths.mark(path, deletePending)
		}
	}
}
