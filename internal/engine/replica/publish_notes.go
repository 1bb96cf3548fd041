package replica

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/internal/folder/samefile"
	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file writes the notes that no peer repeats as a move. They record renames that were published as a deletion and
// a creation, so that a node can list a split: a file that has both names, because a peer has edited it under the old
// one. Package moves explains notes.

// noteMoveInParts leaves a move note for a rename that is published as deletions and creations. A file needs that note
// only if locks are in use, because the rename may then have to be undone: see publish_undo.go.
func (pb *publisher) noteMoveInParts(from, to string) {
	needed := pb.tree.Get(from).IsDir() || pb.locks != nil && pb.sharesLocks()
	if needed && pb.o.Mode != Receive && pb.leavesNote(from, to) {
		pb.notes.InParts(from, to)
	}
}

// maxTempFileAge is the age up to which a file that not all members have seen may be the temporary file of a save. Its
// rename then leaves no move note.
const maxTempFileAge = time.Minute

// noteRenamedTo records the new name to in the pending deletion of from. It does so only if the rename is no plain
// move, because the file has replaced another one or was also edited. now describes the file at to.
func (pb *publisher) noteRenamedTo(from, to string, now index.Disk) {
	was := pb.catalog.CurrentDisk(from)
	if pb.paths.foundGone(from) && was.Kind == now.Kind && (pb.tree.Get(to).Live() || samefile.KeyOf(was) != samefile.KeyOf(now)) {
		pb.at(from).change.newName = to
	}
}

// renamesToNote returns those deletions in out that are renames of files which a peer may have edited. It must be
// called before they are published, while the tree still has the files.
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

// noteRenamedFiles leaves a move note with the new name for each of deletions that is now published. They are the old
// names of renamed files, which renamesToNote has returned.
func (pb *publisher) noteRenamedFiles(deletions []*change) {
	for _, c := range deletions {
		if pb.at(c.path).change == c { // The deletion could not be published.
			continue
		}
		if err := pb.notes.Record(reconcile.Over, c.path, c.newName); err != nil {
			pb.log.Debug("a move leaves no note", "from", c.path, "to", c.newName, "cause", err)
		}
	}
}

// publishNotices publishes what peers must know about splits: files that have two names, because one node renamed them
// while another edited them. It tells the peers which removed names have come back, and which of those a user has
// chosen to keep.
func (pb *publisher) publishNotices() {
	for pb.splits.HasUnsent() {
		op, err := pb.begin(merkle.Token{})
		if err != nil { // The next turn tries again.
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
