package replica

import (
	"time"

	"resonate/internal/reconcile"
	"resonate/merkle"
)

// This file defends what a user has locked against a peer's version that was made without the lock.

// keepDocument is called before a peer's version is queued. If that was made without a lock, as on a machine that was
// cut off, and would replace or delete a file that is locked here, the file gets a new version under its lock. That
// one wins: the deletion is undone, and the edit becomes a conflict copy.
func (bl *backlog) keepDocument(in *incoming) {
	bl.noteKept(in)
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
		return // it has such a version, or is about to
	}
	op, err := bl.begin(token)
	if err != nil || bl.catalog.CurrentDisk(in.path).Kind == 0 {
		return
	}
	op.locked, in.unmerged = true, true
	op.commit(newVersion{path: in.path, entry: op.after(mine, reconcile.Reassert(mine, op.by))})
	bl.log.Warn("a peer has changed a file that is locked here, without a lock: this version is kept", "path", in.path)
}

// ownToken returns the token of a user's or a program's lock that this node holds on a path.
func (bl *backlog) ownToken(path string) (_ merkle.Token, held bool) {
	l := bl.own.Covering(path)
	if l == nil {
		return bl.mountLocks.ProgramToken(onePath(path))
	}
	return merkle.Token(l.Token), l.Free || bl.locks != nil && bl.locks.Check(onePath(path), l.Token)
}

// noteKept is called before a peer's version is queued. It notes a version that was made under an explicit lock, and
// has not seen that this node has deleted or renamed the file.
func (bl *backlog) noteKept(in *incoming) {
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
