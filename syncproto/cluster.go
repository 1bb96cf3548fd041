package syncproto

import (
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// Members carries the sender's view of the cluster's membership, as encoded by members.Set.Encode. It is sent after the
// hellos, and again whenever it changes.
type Members struct{ Set []byte }

// maxMembers is the size limit of Members.Set in bytes.
const maxMembers = 1 << 20

func (m *Members) kind() Kind { return KindMembers }

func (m *Members) fields(c *wire.Codec) { wire.Bytes(c, 1, &m.Set) }

func (m *Members) check() error {
	if len(m.Set) > maxMembers {
		return malformed("set of members of %d bytes", len(m.Set))
	}
	return nil
}

// A Site describes the sender's role in the exchange between sites. It goes to nodes of any site, after the hellos if
// both name a site, and again whenever it changes.
type Site struct {
	IsGateway bool   // the sender represents its site: it exchanges changes with other sites
	Relays    bool   // the sender could represent it: it accepts and forwards everything
	Sites     uint32 // number of other sites that it is connected to
	Nodes     uint32 // number of nodes in those sites that it is connected to
	Away      uint32 // distance to those sites: the bit length of the mean round trip in units of 8 ms
}

func (m *Site) kind() Kind { return KindSite }

func (m *Site) fields(c *wire.Codec) {
	wire.Bool(c, 1, &m.IsGateway)
	wire.Bool(c, 2, &m.Relays)
	wire.Uint(c, 3, &m.Sites)
	wire.Uint(c, 4, &m.Nodes)
	wire.Uint(c, 5, &m.Away)
}

func (m *Site) check() error { return nil }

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
