package store

import (
	"time"

	"resonate/merkle"
	"resonate/reconcile"
)

// The files of a git repository depend on each other. Two connected machines exchange them at once, but a machine may
// be alone with a head for days.

// ownChangesTime limits the wait for the replica's own changes before a play. mayNeedDeleted has to know them.
const ownChangesTime = 5 * time.Second

// mayNeedDeleted reports whether the head has a new commit in a repository of which the replica has deleted data that
// the head still has. The head's writer refuses such a deletion, unless it comes from a node that has seen the commit.
// So the replica must not say that it has. seen is what it has seen so far.
func (p *play) mayNeedDeleted(seen merkle.Vector) bool {
	replica := reconcile.Sender{Author: p.s.self, Seen: seen}
	changed, deleted := make(map[string]bool), make(map[string]bool)
	for path, e := range p.tree.All("") {
		f, ok := reconcile.GitFile(path)
		if !ok {
			continue
		}
		if f.Role.NamesObjects() && replica.Missed(e) {
			changed[f.Dir] = true
		}
		if mine := p.s.mirror.Get(path); mine != nil && reconcile.DeletesGitData(path, e, mine) {
			deleted[f.Dir] = true
		}
		if changed[f.Dir] && deleted[f.Dir] {
			return true
		}
	}
	return false
}
