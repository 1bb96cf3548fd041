package replica

import (
	"cmp"
	"slices"
	"time"

	"resonate/internal/engine/lock/publishlock"
	"resonate/internal/engine/safety/hold"
	"resonate/internal/engine/state/auditlog"
	"resonate/internal/folder/audit"
	"resonate/internal/folder/index"
	"resonate/internal/reconcile"
	"resonate/locking"
	"resonate/merkle"
)

// This file handles a local change whose lock is refused, because another node holds an explicit lock on its path. A
// program that does not use the mount cannot be kept from writing, but its change must not be published. What happens
// depends on the change:
//
//	edit         It becomes a conflict copy, and the synced version is put back. It waits instead while a
//	             program has the file open, or while no peer can supply the synced version.
//	deletion     It is undone, and so is a change of metadata.
//	rename       It is undone (publish_undo.go).
//	new path     It stays, and waits for the end of the lock. If a peer announces a version of that name
//	             with the same content, as in a copy of the folder, it needs no lock. With another
//	             content, the new file becomes a conflict copy.
//
// There is one exception. The change may have overwritten a version of this node that the holder has not fetched yet,
// so that nobody may be able to supply it. The change then waits until the holder has acknowledged that version, or has
// failed to fetch it. After a failure the change is published, and the holder gets it as the newest version.

// Refuse implements publishlock.Host.
func (h publishLocksHost) Refuse(paths map[string]bool, b *locking.Claim) (fresh []string, touched, undecided bool) {
	pb := h.pb
	if h.UndoRenames(paths, b) {
		return nil, true, false
	}
	unconfirmed := pb.peers[merkle.NodeID(b.Session.Node)].Unconfirmed()
	for path := range paths {
		if !b.Scopes[0].Overlaps(onePath(path)) {
			continue
		}
		if c := pb.at(path).change; c == nil {
			touched = true
		} else if c.cause == reconcile.LockedMerge {
			pb.leaveMergeToHolder(c)
			touched = true
		} else if missed, ok := unconfirmed[path]; ok && c.destroysContent(pb.tree.Get(path)) {
			c.waived, touched, undecided = missed, touched || missed, undecided || !missed
		} else if pb.tree.Get(path).Live() && pb.undoLocked(c, b) {
			touched = true
		} else if h.EqualsAnnounced(path) {
			c.waived, touched = true, true
		} else if b.Explicit() && h.BlocksAnnounced(path) && h.setAsideLocked(c, b) {
			touched = true
		} else {
			fresh = append(fresh, path)
		}
	}
	return fresh, touched, undecided
}

// HasSource implements publishlock.Host.
func (h publishLocksHost) HasSource(b *locking.Claim) bool {
	holder, now := h.pb.peers[merkle.NodeID(b.Session.Node)], time.Now()
	isPresent := func(p *peer) bool { return p != nil && !p.Silence.Absent(now) }
	return isPresent(holder) || slices.ContainsFunc(h.pb.replication.Keepers(), isPresent)
}

// EqualsAnnounced implements publishlock.Host.
func (h publishLocksHost) EqualsAnnounced(path string) bool {
	c, queue := h.pb.at(path).change, h.pb.at(path).incoming
	return len(queue) > 0 && c != nil && c.attrs != nil && c.attrs.Kind == merkle.File &&
		merkle.SameContent(queue[len(queue)-1].theirs, &merkle.Entry{Attributes: *c.attrs})
}

// BlocksAnnounced implements publishlock.Host.
func (h publishLocksHost) BlocksAnnounced(path string) bool {
	c, in := h.pb.at(path).change, h.pb.at(path).last()
	isNewFile := c != nil && c.attrs != nil && c.attrs.Kind != merkle.Dir && !h.pb.tree.Get(path).Live()
	return isNewFile && !c.immovable && in != nil && in.theirs.Live() && len(in.from) > 0 && h.pb.mountView.probe().Check(path) == nil
}

// destroysContent reports whether c overwrites or deletes the content of synced, which must be a file that is not
// empty.
func (c *change) destroysContent(synced *merkle.Entry) bool {
	return synced.Live() && synced.Kind == merkle.File && synced.Size > 0 && !c.sameContentAs(&change{attrs: &synced.Attributes})
}

// undoLocked undoes c, which another node's lock b blocks, and reports whether it could. New content is first saved as
// a conflict copy. The path's change is then kept from being published until the synced version has been fetched again.
func (pb *publisher) undoLocked(c *change, b *locking.Claim) bool {
	h := publishLocksHost{pb}
	if pb.holdsNew(c) {
		// A file that a program has open is not moved. Its change waits until the lock ends.
		isOpen := pb.mountView.probe().Check(c.path) != nil
		if !h.HasSource(b) || isOpen || !h.setAsideLocked(c, b) {
			return false
		}
		c = &change{path: c.path}
	} else {
		h.reportUndone(c.path, "", b)
	}
	pb.approvals.holdChange(c, hold.Hold{Reason: index.HeldLocked, Detail: publishlock.LockedBy(b)})
	pb.backlog.reinstate(c.path)
	return true
}

// setAsideLocked renames the file of c, which another node's lock b blocks, to a conflict copy. It reports whether it
// could.
func (h publishLocksHost) setAsideLocked(c *change, b *locking.Claim) bool {
	pb := h.pb
	mine := pb.tree.Get(c.path)
	if !mine.Live() {
		mine = nil
	}
	copyPath, err := pb.applier.setAside(c.path, mine)
	if c.immovable = err != nil; c.immovable {
		pb.problems.Report(publishlock.Owner, c.path, "not sent to any peer: "+publishlock.LockedBy(b)+"; and it cannot be saved as a conflict copy: "+err.Error(), publishlock.RemedyFor(b))
		return false
	}
	pb.paths.setChange(c.path, nil)
	h.reportUndone(c.path, copyPath, b)
	pb.resume(c.path)
	return true
}

// reportUndone logs and audits that the change of path was undone because of the lock b. copyPath is the conflict copy,
// or "" if there is none.
func (h publishLocksHost) reportUndone(path, copyPath string, b *locking.Claim) {
	pb := h.pb
	rec := auditlog.RecordOf(audit.Conflict, path, cmp.Or(pb.tree.Get(path), pb.backlog.lastHeardOf(path)))
	rec.Cause, rec.Other = publishlock.LockedBy(b), copyPath
	pb.log.Warn("changed here while another node holds a lock on it: undone", "path", path, "kept", copyPath, "cause", rec.Cause, "remedy", publishlock.RemedyFor(b))
	pb.audit.Add(rec)
}
