package syncproto

import (
	"fmt"
	"math"

	"resonate/merkle"
	"resonate/wire"
)

// A Total is the size of a long transfer from the sender, including what is already acknowledged, and without
// directories. It is only for showing progress. It is sent again when it changes, and as zero when the transfer is
// over.
type Total struct{ Files, Bytes uint64 }

func (m *Total) kind() Kind { return KindTotal }

func (m *Total) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Files)
	wire.Uint(c, 2, &m.Bytes)
}

func (m *Total) check() error {
	if m.Files > math.MaxInt32 || m.Bytes > math.MaxInt64 {
		return fmt.Errorf("total of %d files and %d bytes: %w", m.Files, m.Bytes, merkle.ErrFormat)
	}
	return nil
}
