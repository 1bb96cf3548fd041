package syncproto

import "resonate/wire"

// Members tells who belongs to the cluster, as far as the sender knows: what members.Set.Encode gives. It is told after the hellos,
// and again whenever it changes.
type Members struct{ Set []byte }

// MaxMembers is the longest set in bytes.
const MaxMembers = 1 << 20

func (m *Members) kind() Kind { return KindMembers }

func (m *Members) fields(c *wire.Codec) { wire.Bytes(c, 1, &m.Set) }

func (m *Members) check() error {
	if len(m.Set) > MaxMembers {
		return malformed("set of members of %d bytes", len(m.Set))
	}
	return nil
}
