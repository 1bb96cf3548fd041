package mountlock

import (
	"slices"

	"resonate/locking"
	"resonate/merkle"
)

// This file tells the replica whether a program may be writing under a lock. program.go describes those locks.

// ProgramToken returns the token of a lock in s under which a program of this node may be changing a file.
func (m *Manager) ProgramToken(s locking.Scope) (_ merkle.Token, held bool) {
	m.mu.Lock()
	var holds []*PathLock
	for _, h := range m.programs {
		if slices.ContainsFunc(h.scopes, s.Overlaps) {
			holds = append(holds, h)
		}
	}
	m.mu.Unlock()
	for _, h := range holds {
		onlyReads := h.Shared() || h.o.Shared && h.section.Load() == nil
		if !onlyReads && h.ready() && h.Valid() {
			return merkle.Token(h.token()), true
		}
	}
	return merkle.Token{}, false
}
