package syncproto

import "resonate/merkle"

// A Site tells a node of another site, or of the same, how the sender stands between sites. It is told after the hellos
// where both have named their sites, and when it changes.
type Site struct {
	Speaks bool   // it exchanges with other sites what is new, for its own
	Relays bool   // it could: it takes and passes on all that there is
	Sites  uint32 // how many other sites it is connected with
	Nodes  uint32 // with how many nodes there
	Away   uint32 // how far these sites are: the bits of the mean round trip in units of 8 ms
}

const (
	siteSpeaks = 1 // varint, absent when 0, as all
	siteRelays = 2
	siteSites  = 3
	siteNodes  = 4
	siteAway   = 5
)

func (m *Site) kind() Kind { return KindSite }

func (m *Site) append(b []byte) []byte {
	b = appendBool(b, siteSpeaks, m.Speaks)
	b = appendBool(b, siteRelays, m.Relays)
	b = merkle.AppendUint(b, siteSites, uint64(m.Sites))
	b = merkle.AppendUint(b, siteNodes, uint64(m.Nodes))
	return merkle.AppendUint(b, siteAway, uint64(m.Away))
}

func (m *Site) field(f merkle.Field) error {
	switch f.Number {
	case siteSpeaks:
		return takeBool(f, &m.Speaks)
	case siteRelays:
		return takeBool(f, &m.Relays)
	case siteSites:
		return takeUint(f, &m.Sites)
	case siteNodes:
		return takeUint(f, &m.Nodes)
	case siteAway:
		return takeUint(f, &m.Away)
	}
	return nil
}

func (m *Site) check() error { return nil }
