package replica

import "resonate/internal/reconcile"

// This file lets package gitsync protect a git repository before a version is put in place (apply.go).

// sender returns the peer that has announced a version first. ok is false if none has.
func (in *incoming) sender() (s reconcile.Sender, ok bool) {
	if len(in.from) == 0 {
		return s, false
	}
	return reconcile.Sender{Author: in.theirs.Version.Author, Peer: in.from[0].ID, Seen: in.from[0].Seen}, true
}

// beforeGitChange lets package gitsync protect the repository if the step s is about to put a version on disk. An error
// stops the step.
func (ap *applier) beforeGitChange(in *incoming, s reconcile.Step) error {
	if s.Do != reconcile.DoPut && s.Do != reconcile.DoAwaitBatch {
		return nil
	}
	if ap.at(in.path).held.ofCopy() {
		if err := ap.git.BeforeRestore(in.path, in.content.Temp(), ap.backups.Mismatch.Restored); err != nil {
			return err
		}
	}
	if from, ok := in.sender(); ok {
		return ap.git.BeforePut(in.path, in.content.Temp(), in.theirs, from)
	}
	return nil
}
