package merkle

import (
	"fmt"
	"slices"

	"resonate/pkg/encoding/wire"
)

// An Uncertainty qualifies a version that was made while its author may have lost earlier ones. It is immutable.
type Uncertainty struct {
	// Gaps are operations that the vector covers, but that the version does not include. At most MaxGaps.
	Gaps []Gap
	// CrashRemnant says that the file was found empty or all zeros after the crash.
	CrashRemnant bool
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
	return v.Uncertainty != nil && slices.ContainsFunc(v.Uncertainty.Gaps, func(g Gap) bool {
		return g.Node == op.Node && g.After < op.Stamp && op.Stamp <= g.Last
	})
}

// Field numbers of an uncertainty and of a gap. They are part of the format.
const (
	uncertaintyGap     = 1 // repeated message
	uncertaintyRemnant = 2 // varint

	gapNode  = 1 // bytes
	gapAfter = 2 // varint
	gapLast  = 3 // varint
)

// equal reports whether two uncertainties, which may be nil, say the same.
func (d *Uncertainty) equal(other *Uncertainty) bool {
	if d == nil || other == nil {
		return d == other
	}
	return d.CrashRemnant == other.CrashRemnant && slices.Equal(d.Gaps, other.Gaps)
}

func (d *Uncertainty) append(b []byte) []byte {
	for _, g := range d.Gaps {
		var scratch [64]byte
		m := wire.AppendBytes(scratch[:0], gapNode, g.Node[:])
		m = wire.AppendUint(m, gapAfter, uint64(g.After))
		b = wire.AppendBytes(b, uncertaintyGap, wire.AppendUint(m, gapLast, uint64(g.Last)))
	}
	if d.CrashRemnant {
		b = wire.AppendUint(b, uncertaintyRemnant, 1)
	}
	return b
}

func decodeUncertainty(b []byte) (*Uncertainty, error) {
	d := new(Uncertainty)
	return d, Fields(b, func(f wire.Field) error {
		switch f.Number {
		case uncertaintyGap:
			if len(d.Gaps) == MaxGaps {
				return fmt.Errorf("more than %d gaps: %w", MaxGaps, ErrFormat)
			}
			g, err := decodeGap(f.Bytes)
			d.Gaps = append(d.Gaps, g)
			return err
		case uncertaintyRemnant:
			d.CrashRemnant = f.Uint != 0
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
