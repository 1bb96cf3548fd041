package format

import (
	"fmt"
	"slices"

	"resonate/internal/store/backend"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// The limits of a pack. With them, the list of its blocks fits into a segment.
const (
	MaxPack       = maxMessage // bytes of the blocks and their lengths
	maxPackBlocks = 1 << 16
)

const packBlock wire.Number = 1

// A Pack collects blocks for one object. The zero value is empty.
type Pack struct {
	message []byte
	blocks  merkle.BlockList
}

// Fits reports whether there is room for a block of the given size.
func (p *Pack) Fits(size int) bool {
	return len(p.blocks) < maxPackBlocks && len(p.message)+wire.Size(packBlock, size) <= MaxPack
}

// Add copies a block into the pack. It must fit, and must not be empty.
func (p *Pack) Add(hash merkle.Hash, data []byte) {
	if len(p.message)+len(data) > MaxPack/8 { // it will probably be filled: grow once
		p.message = slices.Grow(p.message, max(0, MaxPack-len(p.message)))
	}
	p.message = wire.AppendBytes(p.message, packBlock, data)
	p.blocks = append(p.blocks, merkle.Block{Hash: hash, Size: uint32(len(data))})
}

// Blocks returns the blocks that were added. The list stays valid after Reset.
func (p *Pack) Blocks() merkle.BlockList { return slices.Clip(p.blocks) }

// Size returns the bytes that count against MaxPack.
func (p *Pack) Size() int { return len(p.message) }

// Reset empties the pack, and keeps its buffer.
func (p *Pack) Reset() { p.message, p.blocks = p.message[:0], nil }

// SealPack returns the object for a pack.
func (k *Keys) SealPack(n Name, p *Pack) ([]byte, error) { return k.seal(n.String(), p.message) }

// OpenPack returns the blocks of a pack, which must be those of want: its writer's segments have that list.
func (k *Keys) OpenPack(n Name, sealed []byte, want merkle.BlockList) (blocks [][]byte, err error) {
	message, err := k.open(n.String(), sealed)
	if err == nil {
		blocks, err = decodePack(message, want)
	}
	return blocks, backend.Get.Failed(n.String(), err)
}

func decodePack(message []byte, want merkle.BlockList) ([][]byte, error) {
	blocks := make([][]byte, 0, len(want))
	err := decode(message, func(c *wire.Codec) {
		for data, read := c.ReadItem(packBlock); read; data, read = c.ReadItem(packBlock) {
			i := len(blocks)
			if i == len(want) || want[i] != (merkle.Block{Hash: merkle.HashBlock(data), Size: uint32(len(data))}) {
				c.Fail(altered(fmt.Sprintf("block %d is not the one that its writer has listed", i)))
			}
			blocks = append(blocks, data)
		}
	})
	if err != nil {
		return nil, err
	}
	if len(blocks) < len(want) {
		return nil, altered(fmt.Sprintf("it has %d of %d blocks", len(blocks), len(want)))
	}
	return blocks, nil
}
