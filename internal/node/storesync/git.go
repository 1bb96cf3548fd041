package storesync

import (
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// The files of a git repository depend on each other. Two connected machines exchange them at once, but a machine may
// be alone with a head for days.

// ownChangesTime limits the wait for the replica's own changes before a play. mayNeedDeleted has to know them.
const ownChangesTime = 5 * time.Second

// mayNeedDeleted reports whether the head has a new commit in a repository of which the replica has deleted data that
// the head still has. The head's writer refuses such a deletion, unless it comes from a node that has seen the commit.
// So the replica must not say that it has. differing is the result of arrange. seen is what it has seen so far.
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
