package session

import (
	"resonate/merkle"
)

// maxConfirming is how many paths a session remembers for Confirms. One that is forgotten is announced again.
const maxConfirming = 4096

// Confirms reports whether a peer has acknowledged the synced version of a path in this session. Until the trees were
// equal once, which may take a whole first sync, nothing else shows that the peer has it. So the first call for a
// version announces it as an edit. Confirms is false until the trees were compared, and for a directory that has
// entries.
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
