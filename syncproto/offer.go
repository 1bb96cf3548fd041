package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

// An Offer tells the blocks of a long file while it is still being read, so that they can be fetched before the file is
// announced. It may be passed over, and nothing follows from it: the file may change before it is announced, or never be.
type Offer struct {
	Path   string
	Name   merkle.Hash // drawn for this reading of the file; stands for the file hash in a Want
	Size   int64       // of the file in bytes, when the reading began
	From   uint64      // the index of the first of Blocks in the file
	Blocks merkle.BlockList
}

// MaxOffered is how many blocks one Offer has at most.
const MaxOffered = 1024

func (m *Offer) kind() Kind { return KindOffer }

func (m *Offer) fields(c *wire.Codec) {
	wire.String(c, 1, &m.Path)
	wire.Array(c, 2, m.Name[:])
	wire.Uint(c, 3, &m.Size)
	wire.Uint(c, 4, &m.From)
	merkle.BlocksField(c, 5, &m.Blocks)
}

func (m *Offer) check() error {
	if err := checkPath(m.Path); err != nil {
		return err
	}
	switch {
	case m.Name.IsZero():
		return malformed("offer of %.200q without name", m.Path)
	case m.Size < 0:
		return malformed("offer of %.200q of %d bytes", m.Path, m.Size)
	case len(m.Blocks) > MaxOffered:
		return malformed("%d blocks in an offer of %.200q", len(m.Blocks), m.Path)
	case m.From > uint64(m.Size)/merkle.MinBlock+1:
		return malformed("offer of block %d of %.200q, of %d bytes", m.From, m.Path, m.Size)
	}
	return nil
}
