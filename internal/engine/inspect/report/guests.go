package report

import (
	"slices"

	"resonate/internal/control"
	"resonate/merkle"
)

// splitGuests takes the guests out of what the network knows of peers, so that they have no part in the folder's state.
// It lists all guests that are not removed.
func (r *Reporter) splitGuests(network []control.Peer) (peers, guests []control.Peer) {
	for _, m := range r.sessions.Members().Guests() {
		g := control.Peer{ID: m.ID.String(), Name: m.Name, Label: m.Label, State: "away"}
		isIt := func(p control.Peer) bool { return p.ID == g.ID }
		if at := slices.IndexFunc(network, isIt); at >= 0 {
			g.Since, g.Route = network[at].Since, network[at].Route
		}
		if p := r.sessions.Guests()[merkle.NodeID(m.ID)]; p != nil {
			g.State, g.Address, g.Since = "connected", p.Link.Addr(), p.Since
			g.ToSend = r.sessions.ToSend(p)
			g.InSync = g.ToSend.Files == 0 && p.HasTree(&r.catalog.Tree)
		}
		if network = slices.DeleteFunc(network, isIt); !m.Forgotten {
			guests = append(guests, g)
		}
	}
	return network, guests
}
