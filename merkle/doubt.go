package merkle

import (
	"fmt"
	"slices"

	"resonate/pkg/encoding/wire"
)

// A Doubt qualifies a version that was made while its author may have lost earlier ones. It is immutable.
type Doubt struct {
	// Gaps are operations that the vector covers, but that the version does not include. At most MaxGaps.
	Gaps []Gap
	// Debris says that the file was found empty or all zeros after the crash.
	Debris bool
}

// A Gap is the stamps of one node that are greater than After, up to and including Last.
type Gap struct {
	Node        NodeID
	After, Last Stamp
}

// MaxGaps is the most gaps in a version.
const MaxGaps = 8

// Missed reports whether the operation op is in one of the gaps of v.
func (v Version) Missed(op Component) bool {
	return v.Doubt != nil && slices.ContainsFunc(v.Doubt.Gaps, func(g Gap) bool {
		return g.Node == op.Node && g.After < op.Stamp && op.Stamp <= g.Last
	})
}

// Field numbers of a doubt and of a gap. They are part of the format.
const (
	doubtGap    = 1 // repeated message
	doubtDebris = 2 // varint

	gapNode  = 1 // bytes
	gapAfter = 2 // varint
	gapLast  = 3 // varint
)

// equal reports whether two doubts, which may be nil, say the same.
func (d *Doubt) equal(other *Doubt) bool {
	if d == nil || other == nil {
		return d == other
	}
	return d.Debris == other.Debris && slices.Equal(d.Gaps, other.Gaps)
}

func (d *Doubt) append(b []byte) []byte {
	for _, g := range d.Gaps {
		var scratch [64]byte
		m := wire.AppendBytes(scratch[:0], gapNode, g.Node[:])
		m = wire.AppendUint(m, gapAfter, uint64(g.After))
		b = wire.AppendBytes(b, doubtGap, wire.AppendUint(m, gapLast, uint64(g.Last)))
	}
	if d.Debris {
		b = wire.AppendUint(b, doubtDebris, 1)
	}
	return b
}

func decodeDoubt(b []byte) (*Doubt, error) {
	d := new(Doubt)
	return d, Fields(b, func(f wire.Field) error {
		switch f.Number {
		case doubtGap:
			if len(d.Gaps) == MaxGaps {
				return fmt.Errorf("more than %d gaps: %w", MaxGaps, ErrFormat)
			}
			g, err := decodeGap(f.Bytes)
			d.Gaps = append(d.Gaps, g)
			return err
		case doubtDebris:
			d.Debris = f.Uint != 0
		}
		return nil
	})
}

func decodeGap(b []byte) (g Gap, err error) {
	err = Fields(b, func(f wire.Field) error {
		switch f.Number {
		case gapNode:
			return setArray(g.Node[:], f.Bytes, "node ID")
		case gapAfter:
			g.After = Stamp(f.Uint)
		case gapLast:
			g.Last = Stamp(f.Uint)
		}
		return nil
	})
	return g, err
}
