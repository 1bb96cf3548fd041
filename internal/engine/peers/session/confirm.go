package session

import (
	"resonate/merkle"
)

// This file finds out whether a peer has one version before the trees have ever been equal, as during a first sync.

// maxConfirming is how many paths a session remembers for Confirms. One that is forgotten is announced again.
const maxConfirming = 4096

// Confirms reports whether a peer has acknowledged the synced version of a path in this session. Until the trees have
// been equal once, which may take a whole first sync, only an acknowledgement shows that the peer has the version. So
// the first call for a version announces it as an edit, and the caller asks again later. Confirms returns false until
// the trees have been compared, and for a directory that is not empty.
func (s *Manager) Confirms(p *Peer, path string) bool {
	e := s.tree.Get(path)
	switch {
	case !p.Compared || p.SendOnly || s.tree.HasLive(path) || e != nil && s.work.Withholds(path, e):
		return false
	case e == nil:
		return true
	case p.confirming[path] == e.Hash():
		for _, u := range p.unacked {
			if u.path == path {
				return false
			}
		}
		return !p.IsQueued(path)
	}
	if p.confirming == nil || len(p.confirming) >= maxConfirming {
		p.confirming = make(map[string]merkle.Hash)
	}
	p.confirming[path] = e.Hash()
	p.Announce(path, true)
	p.noteEdit(queuedEdit{path: path})
	s.loop.WakeIn(0)
	return false
}
