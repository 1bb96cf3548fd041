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
)

// What is changed here while another node holds an explicit lock on it is not let out. An edit is set aside, as a conflict copy beside the path,
// and what is agreed goes back in its place; a deletion, and a change of metadata, are undone. What is new waits until the lock is over: it is
// in nobody's way.

// locksMine is what a user can do about a lock of somebody else.
const locksMine = "wait, or ask its holder; resonate locks tells more, resonate unlock -force ends it"

// refusesUnder sees to those changes of p which another node's explicit lock stands in the way of. It returns true if nothing more is to be done about p
// now: it was replaced, or it is parked, and somebody can tell when the lock is over.
func (r *Replica) refusesUnder(p *permit, now time.Time) bool {
	b := p.block
	if b == nil || p.parked || b.Delegation || !b.Held || len(b.Scopes) == 0 || b.Session.Node == locking.NodeID(r.self) {
		return p.parked && r.locks.Sure()
	}
	var fresh []string
	touched := false
	for path := range p.paths {
		if !b.Scopes[0].Overlaps(onePath(path)) {
			continue
		}
		if c := r.at(path).change; c == nil {
			touched = true
		} else if c.cause == reconcile.Meeting {
			r.endMeeting(c)
			touched = true
		} else if r.tree.Get(path).Live() && r.setAside(c, b) {
			touched = true
		} else {
			fresh = append(fresh, path)
		}
	}
	if !touched && len(fresh) == 0 { // it stands in the way of more than what is needed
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

// maxParked is how many requests of this node wait for the end of one lock. The table has room for only so many: one more is refused, and a node that has too
// many could ask for nothing else.
const maxParked = 4

// parkedFor returns the request with which what is new waits for the end of b, where there are enough of them; nil: it asks for itself.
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

// askParked asks for what is new, and lies in b. It may wait for long, and nobody gets what it waits for: so where the paths are too many, it asks for no
// more than b, and not for the tree around them. What joins a request that waits already asks for its own locks when that is granted.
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

// undoesToo sees to a path that has changed once more while a change of it is undone. It returns false if there is something new to be kept: then that is a
// change of its own; where nothing stood, one that was made without having seen what is agreed.
func (r *Replica) undoesToo(h *heldChange, c *change) bool {
	if c.attrs == nil || !r.guards(c) || h.attrs != nil && merkle.SameContent(&merkle.Entry{Attributes: *h.attrs}, &merkle.Entry{Attributes: *c.attrs}) {
		h.note(c)
		r.resume(c.path)
		return true
	}
	r.paths.setHeld(c.path, nil)
	r.withdraw(c.path)
	r.record(c.path).suspect = false
	r.touch(c.path)
	if h.attrs == nil {
		r.dropDisk(c.path)
	}
	return false
}

// asUndone checks that at a path where a change is undone there stands nothing that was written since.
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

// undoMove renames back what was renamed here, where another node holds a lock on all of it: else it would come back from a peer, and stand under both
// names.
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
	rec := recordOf(p.from, mine)
	rec.Kind, rec.Peer, rec.Cause = audit.Conflict, merkle.NodeID{}, lockedBy(b)
	r.note(rec)
	for _, path := range slices.Sorted(maps.Keys(r.takeChanges(p.from))) {
		r.look(path, false)
	}
	for _, path := range slices.Sorted(maps.Keys(found)) { // in it, there may be something new
		r.look(p.from+path[len(p.to):], false)
	}
}

// setAside undoes c, which another node's lock stands in the way of, and keeps what was written under another name. It returns false if that cannot
// be done now.
func (r *Replica) setAside(c *change, b *locking.Claim) bool {
	mine, now := r.tree.Get(c.path), time.Now()
	rec := recordOf(c.path, mine)
	rec.Kind, rec.Peer, rec.Cause = audit.Conflict, merkle.NodeID{}, lockedBy(b)
	if c.attrs != nil && r.guards(c) {
		by, err := r.author()
		if err != nil {
			return false
		}
		r.unmarkAt(c.path)
		rec.Other = reconcile.ConflictPath(c.path, reconcile.Publish(mine, c.attrs, by))
		err = r.appendIntent(index.Intent{Path: c.path, Entry: mine, Disk: c.disk, Kept: rec.Other})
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
	r.note(rec)
	r.reinstate(c.path)
	if rec.Other != "" {
		r.look(rec.Other, false)
	}
	return true
}
