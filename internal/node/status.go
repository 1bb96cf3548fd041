package node

import "resonate/internal/control"

// AddStatus implements control.Cluster.
func (n *Node) AddStatus(st *control.Status) {
	st.Relay, st.Offers, st.SharedPort = n.Relay(), n.Offers(), n.SharesPort()
	if until := n.InvitedUntil(); !until.IsZero() {
		st.InvitedUntil = &until
	}
	n.NameMachines(st)
}
