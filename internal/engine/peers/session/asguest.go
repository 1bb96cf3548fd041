package session

import (
	"errors"
	"slices"

	"resonate/merkle"
	"resonate/syncproto"
)

// This file has a guest's side of a session, and guests.go has the member's side.
//
// On a guest, each peer is a member, and counts as send-only. The members keep no tombstones for a guest, and never
// accept a version from it, so merging cannot make the trees equal. The guest follows one rule instead: if a member has
// seen the guest's version of a path, the guest takes whatever that member has there now, or deletes the file.

// errRoleChanged ends the sessions of a node that has become a guest since it was opened, or has ceased to be one.
var errRoleChanged = errors.New("this machine's access to the folder has changed: it is reopened")

// overrules reports whether this node is a guest that must replace mine, its version of path, with what p has there.
//
// The guest keeps a version that another connected member has. Two members that are cut off from each other could
// otherwise overrule each other without end, since a conflict copy has no stamp of its own.
func (s *Manager) overrules(p *Peer, path string, mine *merkle.Entry) bool {
	unseen := func(c merkle.Component) bool { return c.Node != s.self && c.Stamp > p.Seen.Of(c.Node) }
	if !s.o.Guest || mine == nil || slices.ContainsFunc(mine.Version.Vector, unseen) {
		return false
	}
	for _, other := range s.peers {
		if other != p && (other.Root == s.tree.Root().State || other.theirs[path] == mine.Hash()) {
			return false
		}
	}
	return true
}

// Replaces reports whether this node is a guest that must take theirs, a version that p has announced, without merging
// it with its own.
func (s *Manager) Replaces(p *Peer, path string, theirs *merkle.Entry) bool {
	if !s.o.Guest || p.theirs[path] != theirs.Hash() { // p.Seen is valid only for the latest announcement
		return false
	}
	mine := s.tree.Get(path)
	return !merkle.SameEntry(mine, theirs) && s.overrules(p, path, mine)
}

// followMember applies the guest's rule to the result of a comparison with the member p. Overruled versions are
// requested again, or deleted if p lacks the path.
func (s *Manager) followMember(p *Peer, found syncproto.Found) {
	for _, path := range found.Entries {
		if s.overrules(p, path, s.tree.Get(path)) {
			delete(p.theirs, path) // so that it is asked for again
		}
	}
	for _, path := range found.Absent {
		delete(p.theirs, path)
		if e := s.tree.Get(path); e.Live() && s.overrules(p, path, e) {
			s.work.TakeDeleted(p, path, e)
		}
	}
}
