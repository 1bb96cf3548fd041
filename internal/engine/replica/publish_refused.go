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

// This node does not publish a change while another node holds an explicit lock on its path. It sets an edit aside as a
// conflict copy, and puts the synced version back. It undoes a deletion, a change of metadata, or a rename
// (publish_undo.go). A new path stays and waits until the lock ends, unless a peer announces a version of that name. If
// that has the same content, as in a copy of the folder, the path changes nothing, and needs no lock. Otherwise the new
// file is set aside like an edit. An edit waits, too, while no peer can supply the synced version: setting it aside
// would leave no file under its name.
//
// One exception: the change may have overwritten a version that the holder still waits for, and that cannot be put
// back. Then the change waits until the holder has acknowledged that version, or has failed to fetch it. In the second
// case the change is published, and is the newest version that the lock brings.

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

// destroysContent reports whether the content of the synced file is no longer at the path of c.
func (c *change) destroysContent(synced *merkle.Entry) bool {
	return synced.Live() && synced.Kind == merkle.File && synced.Size > 0 && !c.sameContentAs(&change{attrs: &synced.Attributes})
}

// undoLocked undoes c, which another node's lock blocks, and keeps new content as a conflict copy. It reports success.
func (pb *publisher) undoLocked(c *change, b *locking.Claim) bool {
	h := publishLocksHost{pb}
	if pb.holdsNew(c) {
		isOpen := pb.mountView.probe().Check(c.path) != nil // it stays with its program, and waits until the lock ends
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

// setAsideLocked makes the file of c, which another node's lock blocks, a conflict copy. It reports success.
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

// reportUndone logs that a lock has undone the change of a path. copyPath is its conflict copy, or "".
func (h publishLocksHost) reportUndone(path, copyPath string, b *locking.Claim) {
	pb := h.pb
	rec := auditlog.RecordOf(audit.Conflict, path, cmp.Or(pb.tree.Get(path), pb.backlog.lastHeardOf(path)))
	rec.Cause, rec.Other = publishlock.LockedBy(b), copyPath
	pb.log.Warn("changed here while another node holds a lock on it: undone", "path", path, "kept", copyPath, "cause", rec.Cause, "remedy", publishlock.RemedyFor(b))
	pb.audit.Add(rec)
}
