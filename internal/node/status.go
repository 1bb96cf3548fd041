package node

import "resonate/internal/control"

// AddStatus implements control.Cluster.
func (n *Node) AddStatus(st *control.Status) {
	st.Relay, st.Offers, st.SharedPort = n.Relay(), n.Offers(), n.sharesPort()
	if until := n.invitedUntil(); !until.IsZero() {
		st.InvitedUntil = &until
	}
	n.NameMachines(st)
}
