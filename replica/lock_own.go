package replica

import (
	"slices"

	"resonate/beneath"
	"resonate/folder"
	"resonate/index"
	"resonate/internal/files/samefile"
	"resonate/locking"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/lock/documents"
)

// This file keeps the explicit locks of this node's users with their documents. It reports the renames that a lock has
// to follow, and publishes them when it has. It lets the holder's versions win over those made without the lock.

// An OwnLock is an explicit lock that a user of this node holds on a path or a directory.
type OwnLock = documents.Lock

// SetOwnLock adds or replaces a lock. An OwnLock without scopes removes it. Any goroutine may call it, and it does not
// wait for the loop.
func (r *Replica) SetOwnLock(id locking.RequestID, l OwnLock) {
	r.own.Set(id, l)
	for _, s := range l.Scopes { // a new file may be renamed before the loop has found it
		for at := s.Path; at != ""; at = dirOf(at) {
			if info, err := r.root.Lstat(at); err == nil {
				r.noteSeen(at, info)
			}
		}
	}
	r.loop.TryPost(func() {}) // if the loop is busy, it has another turn anyway
}

// OnRename makes the loop call renamed when it finds that a path at or above an OwnLock has another name. The rename
// waits while such a lock has Waits set. Call it before Run.
func (r *Replica) OnRename(renamed func(from, to string)) { r.renamedHere = renamed }

// followLocks is called with each path that is found. It reports a rename that takes a lock along. If the old name is
// in use again, as after an editor's save, the lock stays there.
func (r *Replica) followLocks(path string, info beneath.Info) {
	if !r.own.Any() || r.renamedHere == nil {
		return
	}
	for _, t := range r.own.Traces(info.Inode, r.catalog.CurrentDisk) {
		if t.Path != path && r.isRenamed(t.Path, path, t.Disk) {
			r.renamedHere(t.Path, path)
		}
	}
	r.noteSeen(path, info)
}

// noteSeen remembers what is at a path, so that a lock can follow it before it has a record.
func (r *Replica) noteSeen(path string, info beneath.Info) {
	seen := folder.DiskOf(info)
	seen.CTime = info.CTime
	r.own.Saw(path, seen)
}

// isRenamed reports whether nothing is at from, and what was there is at to. Its content may have changed since.
func (r *Replica) isRenamed(from, to string, was index.Disk) bool {
	return r.matchRenamed(from, to, was) != samefile.No
}

// matchRenamed is isRenamed with its certainty. Maybe is left only for what looks as it did at from.
func (r *Replica) matchRenamed(from, to string, was index.Disk) samefile.Match {
	if _, err := r.root.Lstat(from); !folder.Absent(err) {
		return samefile.No
	}
	info, err := r.root.Lstat(to)
	if err != nil {
		return samefile.No
	}
	now := folder.DiskOf(info)
	alike := samefile.Alike(was, now)
	if was.Kind == merkle.Dir {
		alike = r.hasChildOf(from, to, merkle.Dir)
	}
	if match := r.folder.Same(was, to, now); match.Or(alike) {
		return match
	}
	return samefile.No
}

// locksUnavailable reports whether changes have stopped waiting for the lock service.
func (r *Replica) locksUnavailable() bool { return r.permits.LastState() == reconcile.NoLocks }

// rankByLocks returns the operation under which a change is published, so that the holder of an explicit lock keeps the
// name. The holder's own change is marked, and has the lock's token even while this node is cut off. Any other change
// that has not seen a marked version gets no token, though it has its lock by now: it was made during that lock.
func (r *Replica) rankByLocks(c *change, op operation) operation {
	if c.attrs == nil || c.attrs.Kind == merkle.Dir || c.cause != reconcile.Edited {
		return op
	}
	switch own := r.own.Covering(c.path); {
	case own != nil && op.by.Token == merkle.Token{}:
		op.locked, op.by.Token = true, merkle.Token(own.Token)
	case own != nil, r.mountLocks.InSection(c.path):
		op.locked = true
	case r.missedHoldersSave(c):
		op.by.Token = merkle.Token{}
	}
	return op
}

// missedHoldersSave reports whether c would displace a version that another node has made under an explicit lock.
func (r *Replica) missedHoldersSave(c *change) bool {
	p := r.at(c.path)
	if b := p.rebase; b != nil && b.c == c && b.outcome != reconcile.AsFound && b.outcome != reconcile.Beside {
		return false // the two are combined
	}
	return slices.ContainsFunc(p.incoming, func(in *incoming) bool {
		v := in.theirs.Version
		if in.own || v.Locked == 0 || v.Author == r.self {
			return false
		}
		mine := r.tree.Get(c.path)
		return mine == nil || mine.Version.Vector.Of(v.Author) < v.Stamp
	})
}

// keepDocument is called before a peer's version is queued. If that was made without a lock, as on a machine that was
// cut off, and would replace or delete a file that is locked here, the file gets a new version under its lock. That
// one wins: the deletion is undone, and the edit becomes a conflict copy.
func (r *Replica) keepDocument(in *incoming) {
	r.noteKept(in)
	theirs := in.theirs
	if in.own || theirs.Version.Token != (merkle.Token{}) || theirs.Version.Author == r.self || r.o.Mode != Both {
		return
	}
	token, held := r.ownToken(in.path)
	mine := r.tree.Get(in.path)
	if !held || !mine.Live() || mine.IsDir() || merkle.SameContent(mine, theirs) || mine.Version.Vector.Covers(theirs.Version.Vector) {
		return
	}
	if reconcile.Concurrent(mine, theirs) && mine.Version.Locked != 0 || r.at(in.path).is(unpublished) {
		return // it has such a version, or is about to
	}
	op, err := r.begin(token)
	if err != nil || r.catalog.CurrentDisk(in.path).Kind == 0 {
		return
	}
	op.locked, in.unmerged = true, true
	op.commit(newVersion{path: in.path, entry: op.after(mine, reconcile.Reassert(mine, op.by))})
	r.log.Warn("a peer has changed a file that is locked here, without a lock: this version is kept", "path", in.path)
}

// ownToken returns the token of a user's or a program's lock that this node holds on a path.
func (r *Replica) ownToken(path string) (_ merkle.Token, held bool) {
	l := r.own.Covering(path)
	if l == nil {
		return r.mountLocks.ProgramToken(onePath(path))
	}
	return merkle.Token(l.Token), l.Free || r.locks != nil && r.locks.Check(onePath(path), l.Token)
}

// passesLock reports whether a peer's operation was made without a lock, and affects what is locked here.
func (r *Replica) passesLock(op *treeOp) bool {
	if op.by.Token != (merkle.Token{}) {
		return false
	}
	_, held := r.mountLocks.ProgramToken(locking.Scope{Kind: locking.Tree, Path: op.from})
	return held || r.own.Overlaps(op.from)
}
