package historydir

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"strings"

	"resonate/internal/folder"
	"resonate/internal/folder/historyname"
	"resonate/merkle"
)

// A difference stores a version of a large file in the history. It lists all blocks of that version, and contains those
// that the next newer version lacks. docs/formats.md describes the format.

const (
	differenceMagic      = "resonate diff 1\n"
	differenceHeaderSize = len(differenceMagic) + 8 + 8 // with the size of the version, and the number of its blocks
	differenceRow        = merkle.HashSize + 4 + 1      // hash, size, and whether the block is included
)

var errBadDifference = errors.New("it is damaged, or was written by a newer resonate")

// differencePath returns the name of the difference for a file in the history: its time ends with D instead of Z.
func differencePath(kept string) string { return kept[:len(kept)-1] + "D" }

// wholePath is the reverse of differencePath.
func wholePath(kept string) string { return kept[:len(kept)-1] + "Z" }

// isDifference reports by its name whether a file in the history is a difference. A directory that was archived whole
// has none.
func isDifference(file string) bool {
	if !strings.HasSuffix(file, "D") || !strings.HasPrefix(file, folder.HistoryDir+"/") {
		return false
	}
	names := strings.Split(file, "/")
	return slices.IndexFunc(names, func(name string) bool { _, _, ok := historyname.Parse(name); return ok }) == len(names)-1
}

// A blockIndex says which blocks a version has, and where a file holds them.
type blockIndex struct {
	list merkle.BlockList
	at   map[merkle.Hash]int64 // offsets of the blocks that the file contains
}

// indexOfWhole returns the index of a file that holds all its blocks.
func indexOfWhole(list merkle.BlockList) blockIndex {
	x, offset := blockIndex{list, make(map[merkle.Hash]int64, len(list))}, int64(0)
	for _, b := range list {
		x.at[b.Hash] = offset
		offset += int64(b.Size)
	}
	return x
}

// readDifferenceHeader reads a difference's header: the size of the version, and its number of blocks.
func readDifferenceHeader(r io.Reader) (size int64, blocks uint64, err error) {
	var head [differenceHeaderSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil || string(head[:len(differenceMagic)]) != differenceMagic {
		return 0, 0, errBadDifference
	}
	numbers := head[len(differenceMagic):]
	return int64(binary.BigEndian.Uint64(numbers)), binary.BigEndian.Uint64(numbers[8:]), nil
}

// readDifference returns the index of a difference that is length bytes long.
func readDifference(f io.ReaderAt, length int64) (blockIndex, error) {
	r := bufio.NewReader(io.NewSectionReader(f, 0, length))
	size, blocks, err := readDifferenceHeader(r)
	if err != nil || blocks > uint64(length)/differenceRow {
		return blockIndex{}, errBadDifference
	}
	x := blockIndex{make(merkle.BlockList, blocks), make(map[merkle.Hash]int64)}
	offset := int64(differenceHeaderSize) + int64(blocks)*differenceRow
	for i := range x.list {
		var row [differenceRow]byte
		_, err := io.ReadFull(r, row[:])
		b := merkle.Block{Hash: merkle.Hash(row[:merkle.HashSize]), Size: binary.BigEndian.Uint32(row[merkle.HashSize:])}
		if err != nil || b.Size > merkle.MaxBlock {
			return blockIndex{}, errBadDifference
		}
		if x.list[i] = b; row[differenceRow-1] != 0 {
			x.at[b.Hash] = offset
			offset += int64(b.Size)
		}
	}
	if offset != length || x.list.Size() != size {
		return blockIndex{}, errBadDifference
	}
	return x, nil
}

// missingBlocks returns which blocks of list a difference must contain if the next newer version has the blocks newer,
// and their total size. If stays is not nil, they include all blocks that it does not mark.
func missingBlocks(list, newer merkle.BlockList, stays []bool) (held []bool, bytes int64) {
	there := make(map[merkle.Hash]bool, len(newer))
	for _, b := range newer {
		there[b.Hash] = true
	}
	holds := make(map[merkle.Hash]bool)
	held = make([]bool, len(list))
	for i, b := range list {
		lost := !there[b.Hash] || stays != nil && !stays[i]
		if held[i] = lost && !holds[b.Hash] && !folder.IsHole(b); held[i] {
			holds[b.Hash] = true
			bytes += int64(b.Size)
		}
	}
	return held, bytes
}

// writeDifference writes a difference for list that contains the blocks marked in held. read returns their data.
func writeDifference(to io.Writer, list merkle.BlockList, held []bool, read func(merkle.Block) ([]byte, error)) error {
	head := binary.BigEndian.AppendUint64([]byte(differenceMagic), uint64(list.Size()))
	head = binary.BigEndian.AppendUint64(head, uint64(len(list)))
	for i, b := range list {
		head = append(binary.BigEndian.AppendUint32(append(head, b.Hash[:]...), b.Size), 0)
		if held[i] {
			head[len(head)-1] = 1
		}
	}
	_, err := to.Write(head)
	for i := 0; i < len(list) && err == nil; i++ {
		if held[i] {
			var data []byte
			if data, err = read(list[i]); err == nil {
				_, err = to.Write(data)
			}
		}
	}
	return err
}

// readHeld fills data with a verified block, if that is a hole or the file contains it.
func (x blockIndex) readHeld(f io.ReaderAt, b merkle.Block, data []byte) (held bool, err error) {
	if folder.IsHole(b) {
		clear(data)
		return true, nil
	}
	at, held := x.at[b.Hash]
	if !held {
		return false, nil
	}
	if _, err = f.ReadAt(data, at); err == nil && merkle.HashBlock(data) != b.Hash {
		err = errBadDifference
	}
	return true, err
}
