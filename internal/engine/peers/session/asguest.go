package session

import (
	"errors"
	"slices"

	"resonate/merkle"
	"resonate/syncproto"
)

// On a guest, each peer is a member, and counts as send-only. The members keep no tombstone for a guest, and never take
// a version from it. So the guest cannot merge its way to their tree. It follows one rule instead: a member that has
// seen the guest's version of a path is right about that path, whatever it has there now.

// errRoleChanged ends the sessions of a node that has become a guest since it was opened, or has ceased to be one.
var errRoleChanged = errors.New("this machine's access to the folder has changed: it is reopened")

// overrules reports whether this node is a guest, and has to give up its version mine of a path for what p has.
//
// It keeps a version that another connected member has. Two members that are cut off from each other could otherwise
// overrule each other without end, since a conflict copy has no stamp of its own.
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

// Replaces reports whether this node is a guest that has to take theirs, a version that p has announced, as it is.
func (s *Manager) Replaces(p *Peer, path string, theirs *merkle.Entry) bool {
	if !s.o.Guest || p.theirs[path] != theirs.Hash() { // p.Seen speaks only for the latest announcement
		return false
	}
	mine := s.tree.Get(path)
	return !merkle.SameEntry(mine, theirs) && s.overrules(p, path, mine)
}

// followMember applies that rule to what a comparison has found.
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
