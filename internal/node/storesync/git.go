package storesync

import (
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// The files of a git repository depend on each other: a new commit may need old objects that another machine has just
// deleted. Two connected machines resolve that at once, but through a store the writer of the commit may be away for
// days. This file detects that case for prepare in replay.go.

// ownChangesTime is how long a play waits for the replica to publish its local changes. mayNeedDeleted can only see the
// deletions that are published.
const ownChangesTime = 5 * time.Second

// mayNeedDeleted reports whether the head has a commit that is new to the replica, in a repository from which the
// replica has deleted data that the head still has. The commit may need that data. The head's writer refuses the
// deletion, unless it comes from a node that has seen the commit. So the play must not mark the head's changes as seen
// by the replica. differing has the paths at which the head and the replica differ, and seen is what the replica has
// seen so far.
func (p *replay) mayNeedDeleted(differing []string, seen merkle.Vector) bool {
	deleted := make(map[string]bool) // git directories
	for _, path := range differing {
		if mine := p.s.mirror.Get(path); mine != nil && reconcile.DeletesGitData(path, p.tree.Get(path), mine) {
			f, _ := reconcile.GitFile(path)
			deleted[f.Dir] = true
		}
	}
	replica := reconcile.Sender{Author: p.s.self, Seen: seen}
	for dir := range deleted {
		for path, e := range p.tree.All(dir) {
			if f, _ := reconcile.GitFile(path); f.Dir == dir && f.Role.NamesObjects() && replica.Missed(e) {
				return true
			}
		}
	}
	return false
}
