package syncproto

import "resonate/wire"

// A Site describes the sender's role in the exchange between sites. It goes to nodes of any site, after the hellos if
// both name a site, and again whenever it changes.
type Site struct {
	Speaks bool   // the sender represents its site: it exchanges changes with other sites
	Relays bool   // the sender could represent it: it accepts and forwards everything
	Sites  uint32 // number of other sites that it is connected to
	Nodes  uint32 // number of nodes in those sites that it is connected to
	Away   uint32 // distance to those sites: the bit length of the mean round trip in units of 8 ms
}

func (m *Site) kind() Kind { return KindSite }

func (m *Site) fields(c *wire.Codec) {
	wire.Bool(c, 1, &m.Speaks)
	wire.Bool(c, 2, &m.Relays)
	wire.Uint(c, 3, &m.Sites)
	wire.Uint(c, 4, &m.Nodes)
	wire.Uint(c, 5, &m.Away)
}

func (m *Site) check() error { return nil }
