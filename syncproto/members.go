package syncproto

import "resonate/wire"

// Members carries the sender's view of the cluster's membership, as encoded by members.Set.Encode. It is sent after the
// hellos, and again whenever it changes.
type Members struct{ Set []byte }

// MaxMembers is the size limit of Members.Set in bytes.
const MaxMembers = 1 << 20

func (m *Members) kind() Kind { return KindMembers }

func (m *Members) fields(c *wire.Codec) { wire.Bytes(c, 1, &m.Set) }

func (m *Members) check() error {
	if len(m.Set) > MaxMembers {
		return malformed("set of members of %d bytes", len(m.Set))
	}
	return nil
}
