package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

// Batch tells that what is announced from here on, up to the Batch that ends it, was let out as one operation: nothing of it is to go in before
// all of it is there. In between, others may be announced, too; they come in with it.
type Batch struct {
	Author merkle.NodeID // whose operation it is; zero: the sender's
	Stamp  merkle.Stamp
	End    bool
}

func (m *Batch) kind() Kind { return KindBatch }

func (m *Batch) fields(c *wire.Codec) {
	wire.Array(c, 1, m.Author[:])
	wire.Uint(c, 2, &m.Stamp)
	wire.Bool(c, 3, &m.End)
}

func (m *Batch) check() error {
	if m.Stamp == 0 {
		return malformed("batch without stamp")
	}
	return nil
}
