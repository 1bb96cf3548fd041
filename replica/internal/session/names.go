package session

import (
	"resonate/members"
	"resonate/merkle"
)

// NameOf returns what a connected node, or this one, calls itself. It returns "" for others.
func (m *Manager) NameOf(n merkle.NodeID) string {
	if p := m.peers[n]; p != nil {
		return p.Name
	}
	if n == m.self {
		return Name(m.o.Folder)
	}
	return ""
}

// MemberName is NameOf that also knows the names of members that are not connected.
func (m *Manager) MemberName(n merkle.NodeID) string {
	if name := m.NameOf(n); name != "" {
		return name
	}
	member, _ := m.Members().Member(members.ID(n))
	return member.Name
}
