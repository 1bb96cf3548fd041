package replica

import (
	"time"

	"resonate/merkle"
	"resonate/replica/internal/catalog"
)

// Files on disk belong to the user, even after a crash. The synced version replaces one only if it is crash debris, or
// if an earlier run had begun to replace this very content: because a failed write-back or a check proved it damaged,
// the user asked for a revert, or it was changed under another node's lock.

// holdDamaged holds a change that is not a user's work, and fetches the synced version. It reports whether it did.
func (r *Replica) holdDamaged(c *change) bool {
	mine, rec := r.tree.Get(c.path), r.catalog.Record(c.path)
	if rec == nil {
		return false
	}
	differs := mine.Live() && !c.judged && !c.sameContentAs(&change{attrs: &mine.Attributes})
	debris := differs && rec.Kind == merkle.File && mine.Size > 0 && r.crash.IsDebris(c.disk, c.blocks) &&
		c.attrs.MTime <= mine.MTime
	if !debris && !(differs && c.isUnwanted(rec)) {
		if rec.Suspect {
			rec.Acquit()
			r.markChanged(c.path)
		}
		return false
	}
	r.paths.setChange(c.path, nil)
	r.holdChange(c, heldSuspect, time.Now()).debris = debris
	rec.Suspect = true
	r.emitHeld(c.path)
	r.reinstate(c.path)
	return true
}

// isUnwanted reports whether an earlier run has found that c is to be replaced. Without a fingerprint, that is a file
// whose content has changed although no program wrote to it: a failing disk changes neither size nor mtime.
func (c *change) isUnwanted(rec *catalog.Record) bool {
	if unwanted := rec.Unwanted(); !unwanted.IsZero() {
		return rec.Suspect && unwanted == c.fingerprint()
	}
	return rec.Suspect && c.scan && c.disk.Kind == merkle.File && c.disk.MTime == rec.MTime && c.disk.Size == rec.Size &&
		(rec.Inode == 0 || rec.Inode == c.disk.Inode)
}

// fingerprint identifies what a change has left at its path, without its metadata. It is never zero.
func (c *change) fingerprint() merkle.Hash {
	var b []byte
	if a := c.attrs; a != nil {
		b = append(append(append(b, byte(a.Kind)), a.Content[:]...), a.Target...)
	}
	return merkle.HashBlock(b)
}

// needsGaps reports whether a peer may have a save that this node has lost, and no peer has had the same tree since.
// Moves and recursive deletions are then published path by path: what peers derive from an operation has no gap.
func needsGaps(r *Replica) bool { return r.crash.Saved() != nil && !r.catalog.WasEqual() }

// leaveToUser ends the hold on a path that a user has written to, and cancels restoring its synced version.
func (r *Replica) leaveToUser(path string) {
	r.paths.setHeld(path, nil)
	r.withdraw(path)
	r.catalog.EnsureRecord(path).Acquit()
	r.markChanged(path)
}
