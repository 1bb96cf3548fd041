package node

import (
	"cmp"
	"context"

	"resonate/internal/control"
	"resonate/merkle"
)

// LastCopies implements control.Cluster.
func (n *Node) LastCopies(ctx context.Context, node string) (control.LastCopies, error) {
	m, err := n.find(cmp.Or(node, n.replica.Members().Key().ID().String()))
	if err != nil || m.Guest && m.ID != n.replica.Members().Key().ID() { // its copies never count
		return control.LastCopies{}, err
	}
	return n.replica.LastCopies(ctx, merkle.NodeID(m.ID))
}
