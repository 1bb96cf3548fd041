package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

// Batch marks the start or end of announcements that were published as one operation. The receiver must apply none of
// them until it has all. Unrelated announcements between the two marks are applied with the batch.
type Batch struct {
	Author merkle.NodeID // who made the operation; zero means the sender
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
