package node

import (
	"resonate/internal/control"
	"resonate/internal/network/devices"
	"resonate/internal/network/members"
	"slices"
)

// AddStatus implements control.Cluster.
func (n *Node) AddStatus(st *control.Status) {
	st.Relay, st.Offers, st.SharedPort = n.Relay(), n.Offers(), n.sharesPort()
	set := n.replica.Members()
	st.Invitations = slices.Concat(describeOpen(&n.invitation), describeReusables(set))
	for _, i := range st.Invitations {
		if st.InvitedUntil == nil || i.Until.After(*st.InvitedUntil) {
			st.InvitedUntil = &i.Until
		}
	}
	st.NoMembers = isGuest(set) && !slices.ContainsFunc(set.List(), func(m members.Member) bool {
		return !m.Forgotten && !m.Guest && !m.Store && !m.Witness
	})
	st.Public = machinePublic(n)
	notePublic(st.Peers, set)
	st.Devices = len(slices.DeleteFunc(Devices{n}.logins(), devices.Login.HasEnded))
	n.ephemerals.addExpiry(st)
	n.NameMachines(st)
}
