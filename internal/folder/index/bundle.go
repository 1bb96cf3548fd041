package index

import (
	"encoding/binary"
	"fmt"
	"slices"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// A Bundle replaces the records and block lists of several files in one directory. It holds their entries, as sent to
// peers, and their state on this disk. It must not be modified after it is passed to the index or the log.
type Bundle struct {
	Files merkle.Bundle
	disks []bundledDisk // one for each file

	loose  bool               // see NewLooseBundle
	lists  []merkle.BlockList // one for each file of a loose bundle
	parked *parkedBundle      // if not nil, the bundle has no files of its own: see Index.Park
}

// A bundledDisk is what a bundle keeps of a Disk, and the hash of the file's one block.
type bundledDisk struct {
	mode                          uint32
	inode                         uint64
	mtime, ctime, checked, looked int64
	block                         merkle.Hash
}

// bundledDiskSize is the length of an encoded bundledDisk.
const bundledDiskSize = 2 + 5*8 + merkle.HashSize

// NewBundle returns an empty bundle that has room for n files.
func NewBundle(n int) *Bundle {
	return &Bundle{Files: make(merkle.Bundle, 0, n), disks: make([]bundledDisk, 0, n)}
}

// NewLooseBundle is NewBundle for files of any size but 0. Such a bundle has no stored form. A commit gives each
// of its files a record, and an intent cannot have it.
func NewLooseBundle(n int) *Bundle {
	b := NewBundle(n)
	b.loose = true
	return b
}

// IsLoose reports whether b is from NewLooseBundle.
func (b *Bundle) IsLoose() bool { return b.loose }

// Add appends a file, whose name must sort after all others. It returns false, and adds nothing, if d has more than a
// bundle can hold.
func (b *Bundle) Add(f merkle.BundledFile, d Disk, blocks merkle.BlockList) bool {
	if d.Kind != merkle.File || d.Size != f.Size || !d.XattrHash.IsZero() || d.Refused != "" || d.Owner != "" ||
		!b.holdsList(blocks, f.Size) || len(b.Files) == merkle.MaxBundle {
		return false
	}
	row := bundledDisk{mode: d.Mode, inode: d.Inode, mtime: d.MTime, ctime: d.CTime, checked: d.Checked, looked: d.ReadAt}
	if b.loose {
		b.lists = append(b.lists, blocks)
	} else if len(blocks) > 0 {
		row.block = blocks[0].Hash
	}
	b.Files, b.disks = append(b.Files, f), append(b.disks, row)
	return true
}

// holdsList reports whether b can hold the block list of a file with a size.
func (b *Bundle) holdsList(blocks merkle.BlockList, size int64) bool {
	if b.loose {
		return size > 0 && blocks.Size() == size
	}
	return len(blocks) == int(min(size, 1))
}

// count returns the number of files.
func (b *Bundle) count() int {
	if b.parked != nil {
		return len(b.parked.names)
	}
	return len(b.Files)
}

// Names returns the sorted names of the files. The result is read-only.
func (b *Bundle) Names() []string {
	if b.parked != nil {
		return b.parked.names
	}
	names := make([]string, len(b.Files))
	for i := range b.Files {
		names[i] = b.Files[i].Name
	}
	return names
}

// Find returns the index of the file with a name.
func (b *Bundle) Find(name string) (at int, found bool) {
	switch {
	case b.parked == nil:
		return b.Files.Find(name)
	case name < b.parked.names[0]: // callers try all bundles of a directory, from the last
		return 0, false
	}
	return slices.BinarySearch(b.parked.names, name)
}

// Disk returns the on-disk state of the ith file.
func (b *Bundle) Disk(i int) Disk {
	d := &b.disks[i]
	return Disk{
		Kind: merkle.File, Mode: d.mode, Inode: d.inode, Size: b.Files[i].Size, MTime: d.mtime,
		Checked: d.checked, ReadAt: d.looked, CTime: d.ctime,
	}
}

// Blocks returns the block list of the ith file, nil if that is empty.
func (b *Bundle) Blocks(i int) merkle.BlockList {
	if b.loose {
		return b.lists[i]
	}
	if b.Files[i].Size == 0 {
		return nil
	}
	return merkle.BlockList{{Hash: b.disks[i].block, Size: uint32(b.Files[i].Size)}}
}

func (b *Bundle) record(i int) *Record {
	return &Record{Entry: new(b.Files[i].Entry()), Disk: b.Disk(i)}
}

// without returns a copy of b that lacks the files for which gone is true.
func (b *Bundle) without(gone []bool) *Bundle {
	if !slices.Contains(gone, false) { // as in a move
		return new(Bundle)
	}
	left := NewBundle(len(b.Files))
	for i := range b.Files {
		if !gone[i] {
			left.Files, left.disks = append(left.Files, b.Files[i]), append(left.disks, b.disks[i])
		}
	}
	return left
}

// fields encodes or decodes the fields of a bundle. Their numbers are part of the format.
func (b *Bundle) fields(c *wire.Codec) {
	merkle.BundleField(c, 1, &b.Files)
	c.Write(2, b.appendDisks)
	if rows, read := c.Read(2); read {
		c.Fail(b.decodeDisks(rows))
	}
}

func (b *Bundle) appendDisks(to []byte) []byte {
	to = slices.Grow(to, len(b.disks)*bundledDiskSize+binary.MaxVarintLen64)
	for i := range b.disks {
		d := &b.disks[i]
		to = binary.LittleEndian.AppendUint16(to, uint16(d.mode))
		to = binary.LittleEndian.AppendUint64(to, d.inode)
		for _, t := range [...]int64{d.mtime, d.ctime, d.checked, d.looked} {
			to = binary.LittleEndian.AppendUint64(to, uint64(t))
		}
		to = append(to, d.block[:]...)
	}
	return to
}

func (b *Bundle) decodeDisks(rows []byte) error {
	if len(rows) != len(b.Files)*bundledDiskSize {
		return fmt.Errorf("bundle with %d bytes about %d files on disk: %w", len(rows), len(b.Files), merkle.ErrFormat)
	}
	b.disks = make([]bundledDisk, 0, len(b.Files))
	for row := range slices.Chunk(rows, bundledDiskSize) {
		number := func(i int) int64 { return int64(binary.LittleEndian.Uint64(row[2+8*i:])) }
		b.disks = append(b.disks, bundledDisk{
			mode: uint32(binary.LittleEndian.Uint16(row)), inode: uint64(number(0)),
			mtime: number(1), ctime: number(2), checked: number(3), looked: number(4),
			block: merkle.Hash(row[bundledDiskSize-merkle.HashSize:]),
		})
	}
	return nil
}

// check verifies that a decoded bundle has files, and a disk state for each.
func (b *Bundle) check() error {
	if len(b.Files) == 0 || len(b.disks) != len(b.Files) {
		return fmt.Errorf("bundle of %d files, %d of them on disk: %w", len(b.Files), len(b.disks), merkle.ErrFormat)
	}
	return nil
}

// size returns about how many bytes the encoded bundle has.
func (b *Bundle) size() int { return 128 + b.count()*(bundledDiskSize+64) }
