package syncproto

import (
	"iter"
	"slices"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A Difference encodes a block list as edits to the list of another content, which the receiver may have.
type Difference struct {
	Base  merkle.Hash // the file hash of that content
	Edits []Edit      // at least one
}

// List applies d to base. The result must have count blocks, for a file of size bytes. The caller must verify that it
// has the file's hash.
func (d *Difference) List(base merkle.BlockList, count uint64, size int64) (merkle.BlockList, error) {
	whole := ListReply{Total: count, Edits: d.Edits, Last: true}
	return whole.extend(nil, base, maxBlockCount(size))
}

// maxBlockCount returns the most blocks that a file of size bytes can have: all but the last are longer than MinBlock.
func maxBlockCount(size int64) uint64 { return uint64(max(size, 0))/merkle.MinBlock + 1 }

func (d *Difference) fields(c *wire.Codec) {
	wire.Array(c, 1, d.Base[:])
	wire.List(c, 2, &d.Edits, maxEdits, (*Edit).fields)
}

func (d *Difference) check() error {
	if d.Base.IsZero() || len(d.Edits) == 0 {
		return malformed("delta without a base or a result")
	}
	return checkEdits(d.Edits)
}

func checkEdits(list []Edit) error {
	blocks := 0
	for _, e := range list {
		if (e.Count == 0) == (len(e.New) == 0) {
			return malformed("edit that neither keeps nor adds blocks, or does both")
		}
		blocks += len(e.New)
	}
	if len(list) > maxEdits || blocks > maxBlocks {
		return malformed("%d edits with %d blocks", len(list), blocks)
	}
	return nil
}

// edits yields the edits that turn base into list. They alias list.
func edits(base, list merkle.BlockList) iter.Seq[Edit] {
	at := make(map[merkle.Hash]int, len(base))
	for i, b := range base {
		if _, ok := at[b.Hash]; !ok {
			at[b.Hash] = i
		}
	}
	return func(yield func(Edit) bool) {
		for len(list) > 0 {
			var e Edit
			n := 0
			if start, ok := at[list[0].Hash]; ok {
				n = sameBlocks(base[start:], list)
				e = Edit{Index: uint64(start), Count: uint64(n)}
			} else {
				n = newBlocks(at, list)
				e = Edit{New: list[:n:n]}
			}
			if !yield(e) {
				return
			}
			list = list[n:]
		}
	}
}

// sameBlocks returns the length of the common prefix of a and b, whose first blocks must be equal.
func sameBlocks(a, b merkle.BlockList) int {
	n := 1
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// newBlocks counts the leading blocks of list that are not in the base, up to maxBlocks. The first block must be new.
func newBlocks(at map[merkle.Hash]int, list merkle.BlockList) int {
	list = list[:min(len(list), maxBlocks)]
	if n := slices.IndexFunc(list, func(b merkle.Block) bool { _, old := at[b.Hash]; return old }); n >= 0 {
		return n
	}
	return len(list)
}

// extend appends the piece r to list, which holds the earlier pieces. The total must not exceed most blocks.
func (r *ListReply) extend(list, base merkle.BlockList, most uint64) (merkle.BlockList, error) {
	if r.From != uint64(len(list)) || r.Total > most {
		return nil, malformed("piece starts at %d with %d blocks, want start %d and at most %d blocks", r.From, r.Total, len(list), most)
	}
	for _, e := range r.Edits {
		have := uint64(len(base))
		if e.Index > have || e.Count > have-e.Index {
			return nil, malformed("blocks %d and %d following of a list of %d", e.Index, e.Count, have)
		}
		piece := e.New
		if e.Count > 0 {
			piece = base[e.Index : e.Index+e.Count]
		}
		if uint64(len(list)+len(piece)) > r.Total {
			return nil, malformed("more than %d blocks", r.Total)
		}
		list = append(list, piece...)
	}
	if r.Last && uint64(len(list)) != r.Total {
		return nil, malformed("%d blocks instead of %d", len(list), r.Total)
	}
	return list, nil
}
