package syncproto

import (
	"resonate/merkle"
	"resonate/pkg/encoding/delta"
	"resonate/pkg/encoding/wire"
)

// A Status is the outcome of a request.
type Status uint8

// The statuses are part of the wire format. Unknown values count as Failed.
const (
	OK     Status = 1
	Gone   Status = 2 // the path no longer has that content
	Failed Status = 3
)

func (s Status) err() error {
	switch s {
	case OK:
		return nil
	case Gone:
		return ErrGone
	}
	return ErrFailed
}

// A ListRequest asks for the block list of a file.
type ListRequest struct {
	Path    string
	Content merkle.Hash // of the file
	Base    merkle.Hash // a content whose list the requester has, and to which the reply may refer; or zero

	SearchSize int64 // if not zero, the size of the content, which the peer is to look for anywhere
}

// A ListReply is one piece of a block list. Pieces are consecutive, and the final one has Last set.
type ListReply struct {
	Status Status
	Total  uint64 // blocks in the whole list
	From   uint64 // the index of the first block of this piece
	Edits  []Edit
	Last   bool
}

// An Edit copies Count blocks, starting at Index, from the requester's list. If Count is 0, it adds New instead.
type Edit struct {
	Index, Count uint64
	New          merkle.BlockList
}

// A BlockRequest asks for at most maxWants blocks. It is answered by one BlockReply for each, in order.
type BlockRequest struct {
	Wants []Want

	Packed  bool // the replies may be in packed messages
	Restart bool // the requester has no context, so the next packed message must begin one
}

// A Want names a block of a file. A block without a hash is the whole file, which is verified by Content: that needs no
// block list.
type Want struct {
	Path    string
	Content merkle.Hash // of the file
	Offset  int64       // bytes into the file
	Block   merkle.Block

	// For Fetcher.Differences.
	omitsHash bool   // only the size of Block is sent
	signature string // of the requester's old bytes, to which the reply may refer: see package delta
}

// A BlockReply carries one block. After decoding, Data aliases the frame.
type BlockReply struct {
	Status Status
	Data   []byte
	Codec  uint32 // of Data: 0 is uncompressed, 2 is a difference
}

func (m *ListRequest) kind() Kind { return KindListRequest }

func (m *ListRequest) fields(c *wire.Codec) {
	wire.String(c, 1, &m.Path)
	wire.Array(c, 2, m.Content[:])
	wire.Array(c, 3, m.Base[:])
	wire.Uint(c, 4, &m.SearchSize)
}

func (m *ListRequest) check() error { return checkPath(m.Path) }

func (m *ListReply) kind() Kind { return KindListReply }

func (m *ListReply) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Status)
	wire.Uint(c, 2, &m.Total)
	wire.Uint(c, 3, &m.From)
	wire.List(c, 4, &m.Edits, maxEdits, (*Edit).fields)
	wire.Bool(c, 5, &m.Last)
}

func (m *ListReply) check() error {
	if err := checkEdits(m.Edits); err != nil {
		return err
	}
	switch {
	case m.Status == 0:
		return malformed("list reply without status")
	case m.Status != OK && (!m.Last || len(m.Edits) > 0):
		return malformed("list reply with status %d has a continuation", m.Status)
	case len(m.Edits) == 0 && !m.Last:
		return malformed("empty list reply")
	}
	return nil
}

func (e *Edit) fields(c *wire.Codec) {
	wire.Uint(c, 1, &e.Index)
	wire.Uint(c, 2, &e.Count)
	merkle.BlocksField(c, 3, &e.New)
}

func (m *BlockRequest) kind() Kind { return KindBlockRequest }

func (m *BlockRequest) fields(c *wire.Codec) {
	wire.List(c, 1, &m.Wants, maxWants, (*Want).fields)
	wire.Bool(c, 3, &m.Packed)
	wire.Bool(c, 4, &m.Restart)
}

func (m *BlockRequest) check() error {
	if len(m.Wants) > maxWants {
		return malformed("more than %d requested blocks", maxWants)
	}
	return checkEach(m.Wants, (*Want).check)
}

func (w *Want) fields(c *wire.Codec) {
	wire.String(c, 1, &w.Path)
	wire.Array(c, 2, w.Content[:])
	wire.Uint(c, 3, &w.Offset)
	if !w.omitsHash {
		c.Write(4, merkle.BlockList{w.Block}.Append)
	}
	if b, read := c.Read(4); read {
		list, err := merkle.DecodeBlockList(b)
		if err != nil || len(list) != 1 {
			c.Fail(malformed("request for a block of %d bytes", len(b)))
			return
		}
		w.Block = list[0]
	}
	if !c.Writing() && c.Next() == 5 {
		w.omitsHash, w.Block = true, merkle.Block{}
	}
	if w.omitsHash {
		wire.Uint(c, 5, &w.Block.Size)
	}
	wire.String(c, 6, &w.signature)
}

func (w *Want) check() error {
	if err := checkPath(w.Path); err != nil {
		return err
	}
	if w.Offset < 0 || w.Block.Size == 0 || w.Block.Size > merkle.MaxBlock {
		return malformed("request for %d bytes at %d of %.200q", w.Block.Size, w.Offset, w.Path)
	}
	if len(w.signature) > delta.MaxSignature {
		return malformed("signature of %d bytes for %.200q", len(w.signature), w.Path)
	}
	return nil
}

func (m *BlockReply) kind() Kind { return KindBlockReply }

func (m *BlockReply) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Status)
	wire.Alias(c, 2, &m.Data)
	wire.Uint(c, 3, &m.Codec)
}

func (m *BlockReply) check() error {
	if m.Status == 0 || len(m.Data) > merkle.MaxBlock {
		return malformed("block reply of status %d with %d bytes", m.Status, len(m.Data))
	}
	return nil
}
