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

// gitDirOf returns the git directory that a path is in, or "".
func gitDirOf(path string) string {
	f, _ := reconcile.GitFile(path)
	return f.Dir
}

// leaveOutRepositories hides the git directories of the missing files. A branch would otherwise arrive without
// its commit, or the deletion of objects without the pack that replaces them.
func (p *play) leaveOutRepositories(missing []string) {
	partial := make(map[string]bool)
	for _, path := range missing {
		if dir := gitDirOf(path); dir != "" {
			partial[dir] = true
		}
	}
	if len(partial) > 0 {
		p.hide(func(path string, _ *merkle.Entry) bool { return partial[gitDirOf(path)] })
	}
}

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
