package replica

import (
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// A machine that is cut off from the voters may change a file without its lock, while a user here holds that lock and
// has the file open. This file makes sure that the lock holder's version keeps the name when such a change arrives.

// keepDocument is called before the peer's version is queued. If the peer's version was made without a lock, and would
// replace or delete a file that a user or program has locked here, keepDocument publishes the local file again under
// that lock. The new version wins the conflict: the peer's deletion is undone, or its edit becomes a conflict copy.
func (bl *backlog) keepDocument(in *incoming) {
	bl.noteUndoneRemoval(in)
	theirs := in.theirs
	if in.own || theirs.Version.Token != (merkle.Token{}) || theirs.Version.Author == bl.self || bl.o.Mode != Both {
		return
	}
	token, held := bl.ownToken(in.path)
	mine := bl.tree.Get(in.path)
	if !held || !mine.Live() || mine.IsDir() || merkle.SameContent(mine, theirs) || mine.Version.Vector.Covers(theirs.Version.Vector) {
		return
	}
	if reconcile.Concurrent(mine, theirs) && mine.Version.Locked != 0 || bl.at(in.path).is(unpublished) {
		// The file already has a concurrent version under the lock, or is about to get one.
		return
	}
	op, err := bl.begin(token)
	if err != nil || bl.catalog.CurrentDisk(in.path).Kind == 0 {
		return
	}
	op.locked, in.unmerged = true, true
	op.commit(newVersion{path: in.path, entry: op.after(mine, reconcile.Reassert(mine, op.by))})
	bl.log.Warn("a peer has changed a file that is locked here, without a lock: this version is kept", "path", in.path)
}

// ownToken returns the fencing token of the lock that a user or a program on this node holds on path. held is false if
// there is none, or if it is no longer valid.
func (bl *backlog) ownToken(path string) (_ merkle.Token, held bool) {
	l := bl.own.Covering(path)
	if l == nil {
		return bl.mountLocks.ProgramToken(onePath(path))
	}
	return merkle.Token(l.Token), l.Free || bl.locks != nil && bl.locks.Check(onePath(path), l.Token)
}

// noteUndoneRemoval handles the case that this node has deleted or renamed a file that a peer's
// user has locked. If the incoming version is that user's and brings the file back, it records that the deletion or
// rename was undone.
func (bl *backlog) noteUndoneRemoval(in *incoming) {
	v := in.theirs.Version
	if v.Locked == 0 || v.Author == bl.self || bl.locks == nil {
		return
	}
	mine := bl.tree.Get(in.path)
	if mine == nil || mine.Live() || mine.Version.Author != bl.self {
		return
	}
	if v.Locked == merkle.LockedAndKept || reconcile.Concurrent(mine, in.theirs) {
		bl.unlockedMoves.Kept(in.path, time.Now())
	}
}
