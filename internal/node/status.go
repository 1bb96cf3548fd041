package node

import "resonate/internal/control"

// AddStatus implements control.Cluster.
func (n *Node) AddStatus(st *control.Status) {
	st.Relay, st.Offers, st.SharedPort = n.Relay(), n.Offers(), n.sharesPort()
	if st.Invitations = describeOpen(&n.invitation); len(st.Invitations) > 0 {
		st.InvitedUntil = &st.Invitations[0].Until
	}
	n.NameMachines(st)
}
