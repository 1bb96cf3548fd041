package replica

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file has what notes are used for, besides repeating a move.

// noteMoveInParts leaves a note of a move that is not published as one operation. That of a file is needed only to take
// it back: see publish_undo.go.
func (pb *publisher) noteMoveInParts(from, to string) {
	needed := pb.tree.Get(from).IsDir() || pb.locks != nil && pb.sharesLocks()
	if needed && pb.o.Mode != Receive && pb.leavesNote(from, to) {
		pb.notes.InParts(from, to)
	}
}

// maxTempFileAge is how long a file that not all members have may still be the temporary file of a save.
const maxTempFileAge = time.Minute

// noteRenamedTo notes in the deletion of a file that it was renamed to to, unless that is a plain move: it has replaced
// another file there, or was saved too. now is what is at to.
func (pb *publisher) noteRenamedTo(from, to string, now index.Disk) {
	was := pb.catalog.CurrentDisk(from)
	if pb.paths.foundGone(from) && was.Kind == now.Kind && (pb.tree.Get(to).Live() || samefile.KeyOf(was) != samefile.KeyOf(now)) {
		pb.at(from).change.newName = to
	}
}

// renamesToNote returns the deletions with a new name whose files a peer may have edited.
func (pb *publisher) renamesToNote(out []*change) (list []*change) {
	for _, c := range out {
		if c.newName == "" {
			continue
		}
		e := pb.tree.Get(c.path)
		if !e.Live() || !pb.leavesNote(c.path, c.newName) || pb.ignores(c.newName, false) {
			continue
		}
		if pb.catalog.Horizon().Covers(e.Version.Vector) || time.Since(time.Unix(0, e.MTime)) > maxTempFileAge {
			list = append(list, c)
		}
	}
	return list
}

// noteRenamedFiles leaves a note of each such deletion once it is published, so that a split is listed.
func (pb *publisher) noteRenamedFiles(deletions []*change) {
	for _, c := range deletions {
		if pb.at(c.path).change == c { // it could not be published
			continue
		}
		if err := pb.notes.Record(reconcile.Over, c.path, c.newName); err != nil {
			pb.log.Debug("a move leaves no note", "from", c.path, "to", c.newName, "cause", err)
		}
	}
}

// publishNotices tells the peers which removed names have returned, and which of those a user keeps.
func (pb *publisher) publishNotices() {
	for pb.splits.HasUnsent() {
		op, err := pb.begin(merkle.Token{})
		if err != nil { // the next turn tries again
			return
		}
		e, err := pb.splits.TakeUnsent(op.by)
		if err != nil {
			pb.log.Warn("a conflict between a rename and an edit is listed only on this machine", "cause", err)
			continue
		}
		op.entered()
		pb.setSynced(reconcile.NotePath(op.by), e, nil)
	}
}
