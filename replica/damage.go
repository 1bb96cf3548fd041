package replica

import (
	"time"

	"resonate/merkle"
)

// What is found on the disk is the user's, after a crash too. The synced version replaces it in two cases only: it is
// crash debris, or an earlier run had begun to replace this very content. That run had a reason: a failed write-back or
// a check had proved it damaged, the user had asked for a revert, or it was changed under another node's lock.

// holdDamaged holds a change that is not a user's work, and fetches the synced version. It reports whether it did.
func (r *Replica) holdDamaged(c *change) bool {
	mine, rec := r.tree.Get(c.path), r.recordAt(c.path)
	if rec == nil {
		return false
	}
	differs := mine.Live() && !c.judged && !c.doesAs(&change{attrs: &mine.Attributes})
	debris := differs && rec.kind == merkle.File && mine.Size > 0 && r.crash.IsDebris(c.disk, c.blocks) &&
		c.attrs.MTime <= mine.MTime
	if !debris && !(differs && rec.condemns(c)) {
		if rec.suspect {
			rec.acquit()
			r.touch(c.path)
		}
		return false
	}
	r.paths.setChange(c.path, nil)
	r.keepBack(c, heldSuspect, time.Now()).debris = debris
	rec.suspect = true
	r.tellHeld(c.path)
	r.reinstate(c.path)
	return true
}

// condemns reports whether an earlier run has found that c is to be replaced. Without a fingerprint, that is a file
// whose content has changed although no program wrote to it: a failing disk changes neither size nor mtime.
func (rec *record) condemns(c *change) bool {
	if unwanted := rec.more().unwanted; !unwanted.IsZero() {
		return rec.suspect && unwanted == c.fingerprint()
	}
	return rec.suspect && c.scan && c.disk.Kind == merkle.File && c.disk.MTime == rec.mtime && c.disk.Size == rec.size &&
		(rec.inode == 0 || rec.inode == c.disk.Inode)
}

// condemn notes what is to be replaced at the path of a record.
func (rec *record) condemn(fingerprint merkle.Hash) {
	more := rec.more()
	more.unwanted = fingerprint
	rec.setMore(more)
	rec.suspect = true
}

// acquit undoes condemn.
func (rec *record) acquit() {
	rec.condemn(merkle.Hash{})
	rec.suspect = false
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
func needsGaps(r *Replica) bool { return r.crash.Saved() != nil && !r.wasEqual }

// leaveToUser ends the hold on a path that a user has written to. The agreed version does not go in again.
func (r *Replica) leaveToUser(path string) {
	r.paths.setHeld(path, nil)
	r.withdraw(path)
	r.record(path).acquit()
	r.touch(path)
}
