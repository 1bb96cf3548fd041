package syncproto

import (
	"resonate/merkle"
	"resonate/wire"
)

// An Offer lists blocks of a large file that the sender is still hashing, so that the peer can fetch them before the
// file is announced. It is only a hint and may be ignored: the file may change first, or never be announced.
type Offer struct {
	Path   string
	Name   merkle.Hash // random ID of this pass over the file; replaces the file hash in a Want
	Size   int64       // file size in bytes when hashing began
	From   uint64      // the index of the first of Blocks in the file
	Blocks merkle.BlockList
}

// MaxOffered is the most blocks in one Offer.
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
