package syncproto

import "resonate/wire"

// A Site tells a node of another site, or of the same, how the sender stands between sites. It is told after the hellos
// where both have named their sites, and when it changes.
type Site struct {
	Speaks bool   // it exchanges with other sites what is new, for its own
	Relays bool   // it could: it takes and passes on all that there is
	Sites  uint32 // how many other sites it is connected with
	Nodes  uint32 // with how many nodes there
	Away   uint32 // how far these sites are: the bits of the mean round trip in units of 8 ms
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
