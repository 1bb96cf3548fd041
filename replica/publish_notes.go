package replica

import (
	"time"

	"resonate/index"
	"resonate/internal/files/samefile"
	"resonate/merkle"
	"resonate/reconcile"
)

// This file has what notes are used for, besides repeating a move.

// noteMoveInParts leaves a note of a move that is not published as one operation. That of a file is needed only to take
// it back: see lock_undo.go.
func (r *Replica) noteMoveInParts(from, to string) {
	needed := r.tree.Get(from).IsDir() || r.locks != nil && r.sharesLocks()
	if needed && r.o.Mode != Receive && r.leavesNote(from, to) {
		r.notes.InParts(from, to)
	}
}

// temporaryAge is how long a file that not all members have may still be the temporary file of a save.
const temporaryAge = time.Minute

// markNewName notes in the deletion of a file that it was renamed to to, unless that is a plain move: it has replaced
// another file there, or was saved too. now is what is at to.
func (r *Replica) markNewName(from, to string, now index.Disk) {
	was := r.catalog.CurrentDisk(from)
	if r.foundGone(from) && was.Kind == now.Kind && (r.tree.Get(to).Live() || samefile.KeyOf(was) != samefile.KeyOf(now)) {
		r.at(from).change.newName = to
	}
}

// maySplit returns the deletions with a new name whose files a peer may have edited.
func (r *Replica) maySplit(out []*change) (list []*change) {
	for _, c := range out {
		if c.newName == "" {
			continue
		}
		e := r.tree.Get(c.path)
		if !e.Live() || !r.leavesNote(c.path, c.newName) || r.ignores(c.newName, false) {
			continue
		}
		if r.catalog.Horizon().Covers(e.Version.Vector) || time.Since(time.Unix(0, e.MTime)) > temporaryAge {
			list = append(list, c)
		}
	}
	return list
}

// noteRenamedFiles leaves a note of each such deletion once it is published, so that a split is listed.
func (r *Replica) noteRenamedFiles(deletions []*change) {
	for _, c := range deletions {
		if r.at(c.path).change == c { // it could not be published
			continue
		}
		if err := r.notes.Record(reconcile.Over, c.path, c.newName); err != nil {
			r.log.Debug("a move leaves no note", "from", c.path, "to", c.newName, "cause", err)
		}
	}
}

// publishNotices tells the peers which removed names have returned, and which of those a user keeps.
func (r *Replica) publishNotices() {
	for r.splits.HasUnsent() {
		op, err := r.begin(merkle.Token{})
		if err != nil { // the next turn tries again
			return
		}
		e, err := r.splits.TakeUnsent(op.by)
		if err != nil {
			r.log.Warn("a split is listed only on this machine", "cause", err)
			continue
		}
		op.entered()
		r.setSynced(reconcile.NotePath(op.by), e, nil)
	}
}
