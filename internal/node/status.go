package node

import (
	"resonate/internal/control"
	"resonate/internal/network/members"
	"slices"
)

// AddStatus implements control.Cluster.
func (n *Node) AddStatus(st *control.Status) {
	st.Relay, st.Offers, st.SharedPort = n.Relay(), n.Offers(), n.sharesPort()
	if st.Invitations = describeOpen(&n.invitation); len(st.Invitations) > 0 {
		st.InvitedUntil = &st.Invitations[0].Until
	}
	set := n.replica.Members()
	st.NoMembers = isGuest(set) && !slices.ContainsFunc(set.List(), func(m members.Member) bool {
		return !m.Forgotten && !m.Guest && !m.Store && !m.Witness
	})
	n.NameMachines(st)
}
