package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

// An Audience lists the nodes to which the sender announces its changes. The receiver need not forward the sender's
// announcements to those nodes. Each Audience replaces the previous one.
type Audience struct{ Nodes []merkle.NodeID }

// MaxAudience is the most nodes in an Audience, and the most items in Root.Agree.
const MaxAudience = 4096

func (m *Audience) kind() Kind { return KindAudience }

func (m *Audience) fields(c *wire.Codec) {
	wire.List(c, 1, &m.Nodes, MaxAudience, func(id *merkle.NodeID, c *wire.Codec) { wire.Array(c, 1, id[:]) })
}

func (m *Audience) check() error {
	if len(m.Nodes) > MaxAudience {
		return malformed("audience of more than %d nodes", MaxAudience)
	}
	return nil
}

// A RootID identifies a root that some node has reported.
type RootID struct {
	Instance [16]byte // from that node's Hello
	Serial   uint64   // from its Root
}

func (id *RootID) fields(c *wire.Codec) {
	wire.Array(c, 1, id.Instance[:])
	wire.Uint(c, 2, &id.Serial)
}
