package members

import (
	"slices"
	"time"
)

// A Removal is a member's statement that a node was removed together with its machine. It changes nothing in this
// folder. Those who hear of it refuse the machine in their other folders: see package machine.
//
// It counts only while its signer is a member. So a machine that was removed cannot have others refused, whatever time
// it gives.
type Removal struct {
	By ID
	At time.Time // the same in all folders from which the machine was removed at once
}

// Removals returns those of a forgotten node or guest that count, except this node's own.
func (s *Set) Removals(id ID) (list []Removal) {
	v := s.current.Load()
	for _, st := range v.removals[id] {
		if v.removal(id) != nil && v.isMember(st.by) && st.signer != v.self {
			list = append(list, Removal{st.by, timeOf(st)})
		}
	}
	return list
}

// LacksRemoval reports whether a node is forgotten, and this node could state its Removal, but has not.
func (s *Set) LacksRemoval(id ID) bool {
	v := s.current.Load()
	self := v.self.ID()
	return v.removal(id) != nil && v.removal(self) == nil && !v.isGuest(self) &&
		!slices.ContainsFunc(v.removals[id], func(st *Statement) bool { return st.by == self })
}

// StateRemoval signs the Removal of a node if LacksRemoval, and reports whether the set changed.
func (s *Set) StateRemoval(id ID, at time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.LacksRemoval(id) {
		return false, nil
	}
	return s.addStatement(kindRemoval, about{whom: id}, at)
}
