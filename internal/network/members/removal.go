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
	return s.addStatement(kindRemoval, statementBody{whom: id}, at)
}

// StateOnlyHere signs that this node has removed a node from this folder alone, if it has removed it.
func (s *Set) StateOnlyHere(id ID, now time.Time) (changed bool, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := s.current.Load()
	if st := v.removal(id); st == nil || st.signer != v.self || v.isOnlyHere(id) || v.isGuest(st.by) || !v.isMember(st.by) {
		return false, nil
	}
	return s.addStatement(kindOnlyHere, statementBody{whom: id}, now)
}

// RemovedOnlyHere reports whether another member has removed a node, and has said that its machine keeps its other
// folders. An earlier release says nothing, also when it removes a whole machine.
func (s *Set) RemovedOnlyHere(id ID) bool {
	v := s.current.Load()
	st := v.removal(id)
	return st != nil && st.signer != v.self && v.isOnlyHere(id)
}

// isOnlyHere reports whether the node that has removed id has stated that.
func (v *view) isOnlyHere(id ID) bool {
	at := slot{signer: v.removal(id).signer, kind: kindOnlyHere}
	copy(at.about[:], id[:])
	return v.kept[at] != nil
}
