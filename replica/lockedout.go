package replica

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"resonate/audit"
	"resonate/folder"
	"resonate/index"
	"resonate/locking"
	"resonate/merkle"
	"resonate/reconcile"
	"resonate/replica/internal/journal"
)

// This node does not publish a change while another node holds an explicit lock on its path. It sets an edit aside as a
// conflict copy, and puts the agreed version back. It undoes a deletion or a change of metadata. A new path is in
// nobody's way, so it stays and waits until the lock ends.
//
// There is one exception. The change may have overwritten a version that the holder has not fetched yet, and waits for.
// Nobody can put that version back. So the change waits until the holder has acknowledged the version, or has asked for
// its content in vain. In that case the change is published, and is the newest version that the lock brings.

// locksMine is what a user can do about a lock of somebody else.
const locksMine = "wait, or ask its holder; resonate locks tells more, resonate unlock -force ends it"

// refusesUnder handles the changes of p that another node's explicit lock blocks. It returns true if p needs nothing
// more now: p was replaced, or p is parked and the lock table can report the end of the lock.
func (r *Replica) refusesUnder(p *permit, now time.Time) bool {
	b := p.block
	if b == nil || p.parked || b.Delegation || !b.Held || len(b.Scopes) == 0 || b.Session.Node == locking.NodeID(r.self) {
		return p.parked && r.locks.Sure()
	}
	var fresh []string
	touched, undecided := false, false
	unconfirmed := r.peers[merkle.NodeID(b.Session.Node)].unconfirmed()
	for path := range p.paths {
		if !b.Scopes[0].Overlaps(onePath(path)) {
			continue
		}
		if c := r.at(path).change; c == nil {
			touched = true
		} else if c.cause == reconcile.Meeting {
			r.endMeeting(c)
			touched = true
		} else if missed, ok := unconfirmed[path]; ok && c.destroysContent(r.tree.Get(path)) {
			c.waived, touched, undecided = missed, touched || missed, undecided || !missed
		} else if r.tree.Get(path).Live() && r.setAside(c, b) {
			touched = true
		} else {
			fresh = append(fresh, path)
		}
	}
	if undecided && !touched {
		return false
	}
	if !touched && len(fresh) == 0 { // the lock blocks only a part of the scopes that no change needs
		return r.narrow(p, now)
	}
	beyond := func(s locking.Scope) bool { return !b.Scopes[0].Covers(s) }
	if len(fresh) == len(p.paths) && !slices.ContainsFunc(p.scopes, beyond) && r.parkedFor(b) == nil {
		r.park(p, b)
		return true
	}
	r.cancelPermit(p)
	if len(fresh) > 0 {
		r.askParked(fresh, b, now)
	}
	return true
}

// destroysContent reports whether the content of the agreed file is no longer at the path of c.
func (c *change) destroysContent(agreed *merkle.Entry) bool {
	return agreed.Live() && agreed.Kind == merkle.File && agreed.Size > 0 && !c.doesAs(&change{attrs: &agreed.Attributes})
}

// maxParked is how many requests of this node wait for the end of one lock. The table limits the requests of a node, so
// a node with too many parked ones could ask for nothing else.
const maxParked = 4

// parkedFor returns the request that new paths join to wait for the end of b. It returns nil while fewer than maxParked
// requests wait: then the paths get a request of their own.
func (r *Replica) parkedFor(b *locking.Claim) (last *permit) {
	n := 0
	for _, p := range r.permits {
		if p.parked && p.grant == nil && p.block != nil && p.block.Request == b.Request {
			last = p
			n++
		}
	}
	if n < maxParked {
		return nil
	}
	return last
}

// parkedAt tells whether the change of a path waits for the end of another node's lock, which the user was told.
func (r *Replica) parkedAt(path string) bool {
	return slices.ContainsFunc(r.permits, func(p *permit) bool { return p.parked && p.covers(path) })
}

// askParked asks for the locks of new paths that lie in b. The request may wait for long, and blocks others meanwhile.
// So if the paths are too many, it asks for the scope of b, not for the tree around them. Paths that join a waiting
// request ask for their own locks when that one is granted.
func (r *Replica) askParked(fresh []string, b *locking.Claim, now time.Time) {
	if p := r.parkedFor(b); p != nil {
		for _, path := range fresh {
			p.paths[path] = true
			r.tellParked(path, b)
		}
		return
	}
	p := &permit{paths: make(map[string]bool, len(fresh))}
	for _, path := range fresh {
		p.paths[path] = true
		p.scopes = append(p.scopes, onePath(path))
	}
	slices.SortFunc(p.scopes, locking.Scope.Compare)
	if tooMany(p.scopes) {
		p.scopes = []locking.Scope{b.Scopes[0]}
	}
	r.park(p, b)
	r.ask(p, now)
}

// narrow asks for just the paths of p, where the tree around them was asked for.
func (r *Replica) narrow(p *permit, now time.Time) bool {
	if len(p.scopes) == len(p.paths) {
		return false
	}
	r.cancelPermit(p)
	scopes := make([]locking.Scope, 0, len(p.paths))
	for path := range p.paths {
		scopes = append(scopes, onePath(path))
	}
	slices.SortFunc(scopes, locking.Scope.Compare)
	for _, some := range locking.SplitScopes(scopes) {
		part := &permit{scopes: some, paths: make(map[string]bool, len(some))}
		for _, s := range some {
			part.paths[s.Path] = true
		}
		r.ask(part, now)
	}
	return true
}

// park has p wait for the end of a lock, and tells the user.
func (r *Replica) park(p *permit, b *locking.Claim) {
	p.parked, p.block = true, b
	for path := range p.paths {
		r.tellParked(path, b)
	}
}

func (r *Replica) tellParked(path string, b *locking.Claim) {
	r.problem(path, "not sent to any peer yet: "+lockedBy(b), locksMine)
}

// lockedBy tells who holds what.
func lockedBy(b *locking.Claim) string {
	text := fmt.Sprintf("%s holds a lock on %s", b.Host, b.Scopes[0])
	if b.Why != "" {
		text += " (" + b.Why + ")"
	}
	return text
}

// undoesToo handles a path that has changed again while an earlier change is being undone. It returns false if c has
// new content to keep. Then c is a change of its own. If nothing or debris stood at the path, c counts as made without
// having seen the agreed version.
func (r *Replica) undoesToo(h *heldChange, c *change) bool {
	if !r.holdsNew(c) || h.attrs != nil && merkle.SameContent(&merkle.Entry{Attributes: *h.attrs}, &merkle.Entry{Attributes: *c.attrs}) {
		h.note(c)
		r.resume(c.path)
		return true
	}
	r.leaveToUser(c.path)
	if h.attrs == nil || h.debris || h.ofCopy() {
		r.dropDisk(c.path)
	}
	return false
}

// holdsNew tells whether a change has put something else in the place of what is agreed.
func (r *Replica) holdsNew(c *change) bool {
	mine := r.tree.Get(c.path)
	return c.attrs != nil && mine.Live() && (c.attrs.Kind != mine.Kind || r.guards(c))
}

// asUndone checks that nothing new was written at a path whose change is being undone.
func (r *Replica) asUndone(path string) error {
	h := r.at(path).held
	if h == nil || !h.reinstated {
		return nil
	}
	if info, err := r.root.Lstat(path); err != nil || folder.SameDisk(h.disk, info) {
		return nil
	}
	r.look(path, false)
	return errChangedHere
}

// undoMove reverts a rename made here, if another node holds a lock on all that was renamed. Otherwise the old name
// would come back from a peer, and both names would exist.
func (r *Replica) undoMove(p *permit) {
	b, mine, whole := p.block, r.tree.Get(p.from), onePath(p.from)
	if mine.IsDir() {
		whole.Kind = locking.Tree
	}
	if b.Session.Node == locking.NodeID(r.self) || len(b.Scopes) == 0 || !b.Scopes[0].Covers(whole) {
		return
	}
	found := r.takeChanges(p.to)
	err := errChangedHere
	if r.hasMoved(p.from, p.to) {
		err = r.inWritable(p.to, func() error {
			return r.inWritable(p.from, func() error { return r.root.Move("aside.back", p.to, p.from) })
		})
	}
	if err != nil {
		r.log.Debug("a new name is not undone", "path", p.from, "name", p.to, "cause", err)
		r.giveChanges(found)
		return
	}
	r.log.Warn("renamed here while somebody else holds a lock on it: undone", "path", p.from, "name", p.to, "cause", lockedBy(b), "remedy", locksMine)
	rec := journal.RecordOf(p.from, mine)
	rec.Kind, rec.Peer, rec.Cause = audit.Conflict, merkle.NodeID{}, lockedBy(b)
	r.journal.Add(rec)
	for _, path := range slices.Sorted(maps.Keys(r.takeChanges(p.from))) {
		r.look(path, false)
	}
	for _, path := range slices.Sorted(maps.Keys(found)) { // in it, there may be something new
		r.look(p.from+path[len(p.to):], false)
	}
}

// setAside undoes c, which another node's lock blocks, and keeps what was written under another name. It returns false
// if it cannot do that now.
func (r *Replica) setAside(c *change, b *locking.Claim) bool {
	mine, now := r.tree.Get(c.path), time.Now()
	rec := journal.RecordOf(c.path, mine)
	rec.Kind, rec.Peer, rec.Cause = audit.Conflict, merkle.NodeID{}, lockedBy(b)
	if r.holdsNew(c) {
		by, err := r.author()
		if err != nil {
			return false
		}
		r.marks.UndoAt(c.path)
		rec.Other = reconcile.ConflictPath(c.path, reconcile.Publish(mine, c.attrs, by))
		err = r.appendIntent(index.Intent{Path: c.path, Entry: mine, Disk: c.disk, Kept: rec.Other})
		if err == nil {
			err = r.flusher.Now()
		}
		if err == nil {
			err = r.inWritable(c.path, func() error { return r.root.Move("aside.move", c.path, rec.Other) })
		}
		if err != nil {
			r.problem(c.path, "not sent to any peer: "+lockedBy(b)+"; and it cannot be kept under another name: "+err.Error(), locksMine)
			return false
		}
		c = &change{path: c.path}
	}
	r.paths.setChange(c.path, nil)
	r.keepBack(c, heldLocked, now).cause = lockedBy(b)
	r.log.Warn("changed here while somebody else holds a lock on it: undone", "path", c.path, "kept", rec.Other, "cause", lockedBy(b), "remedy", locksMine)
	r.journal.Add(rec)
	r.reinstate(c.path)
	if rec.Other != "" {
		r.look(rec.Other, false)
	}
	return true
}
