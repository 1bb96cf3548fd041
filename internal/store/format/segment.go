package format

import (
	"crypto/sha256"
	"errors"
	"time"

	"resonate/internal/store/backend"
	"resonate/merkle"
	"resonate/pkg/encoding/wire"
	"resonate/pkg/fs/safefs"
)

// A Segment is a part of a writer's tree, or of the changes to it. The segments of a head apply in order, and a later
// record for a path or a pack replaces an earlier one.
type Segment struct {
	Entries []PathEntry
	Lists   []ListPart
	Packs   []PackIndex
	Earlier []Earlier // these add up
}

// An Earlier is a version that a tree no longer has.
type Earlier struct {
	Path    string
	Entry   *merkle.Entry
	Until   time.Time // when it was replaced, deleted or moved, in microseconds
	Deleted bool      // nothing took its place
	MovedTo string    // where it appeared at the same time, or ""
}

// A PathEntry is a path with its entry. Without an entry, it says that the path was dropped from the tree.
type PathEntry struct {
	Path  string
	Entry *merkle.Entry
}

// A ListPart is the block list of a file, or a part of one that is too long for a segment.
type ListPart struct {
	Content merkle.Hash // the root of the whole list
	First   uint64      // the index of Blocks[0] in the whole list
	Total   uint64      // the length of the whole list
	Blocks  merkle.BlockList
}

// A PackIndex lists the blocks of one of the writer's packs. Without blocks, the pack is no longer offered.
type PackIndex struct {
	ID     ID
	Size   int64 // of the stored object
	Blocks merkle.BlockList
}

// A SegmentRef is how a head names one of its segments.
type SegmentRef struct {
	ID   ID
	Hash [sha256.Size]byte // of the message
	Size int64             // of the message
}

func (s *Segment) fields(c *wire.Codec) {
	wire.CheckedList(c, 1, &s.Entries, (*PathEntry).fields, (*PathEntry).check)
	wire.CheckedList(c, 2, &s.Lists, (*ListPart).fields, (*ListPart).check)
	wire.CheckedList(c, 3, &s.Packs, (*PackIndex).fields, (*PackIndex).check)
	wire.CheckedList(c, 4, &s.Earlier, (*Earlier).fields, (*Earlier).check)
}

func (e *Earlier) fields(c *wire.Codec) {
	wire.String(c, 1, &e.Path)
	merkle.EntryField(c, 2, &e.Entry)
	if micros, read := c.Varint(3, uint64(max(1, e.Until.UnixMicro()))); read {
		e.Until = time.UnixMicro(int64(micros))
	}
	wire.Bool(c, 4, &e.Deleted)
	wire.String(c, 5, &e.MovedTo)
}

func (e *Earlier) check() error {
	if e.Entry == nil || e.Until.UnixMicro() <= 0 || e.Until.Year() > 9998 {
		return errors.New("an earlier version has no entry, or a time out of range")
	}
	if e.MovedTo != "" {
		return errors.Join(safefs.Valid(e.Path), safefs.Valid(e.MovedTo))
	}
	return safefs.Valid(e.Path)
}

func (p *PathEntry) fields(c *wire.Codec) {
	wire.String(c, 1, &p.Path)
	merkle.EntryField(c, 2, &p.Entry)
}

func (p *PathEntry) check() error { return safefs.Valid(p.Path) }

func (p *ListPart) fields(c *wire.Codec) {
	wire.Array(c, 1, p.Content[:])
	wire.Uint(c, 2, &p.First)
	wire.Uint(c, 3, &p.Total)
	merkle.BlocksField(c, 4, &p.Blocks)
}

func (p *ListPart) check() error {
	if len(p.Blocks) == 0 || p.First > p.Total || uint64(len(p.Blocks)) > p.Total-p.First {
		return errors.New("a part of a block list is empty, or outside that list")
	}
	return nil
}

func (p *PackIndex) fields(c *wire.Codec) {
	wire.Array(c, 1, p.ID[:])
	wire.Uint(c, 2, &p.Size)
	merkle.BlocksField(c, 3, &p.Blocks)
}

func (p *PackIndex) check() error {
	if p.ID == (ID{}) {
		return errors.New("it lists a pack without a name")
	}
	if len(p.Blocks) > maxPackBlocks || p.Blocks.Size() > MaxPack || p.Size < 0 || p.Size > MaxObject {
		return errors.New("it lists a pack that is too large")
	}
	return nil
}

func (r *SegmentRef) fields(c *wire.Codec) {
	wire.Array(c, 1, r.ID[:])
	wire.Array(c, 2, r.Hash[:])
	wire.Uint(c, 3, &r.Size)
}

// SealSegment returns the object for a segment, and its reference for a head. A Splitter makes segments that fit.
func (k *Keys) SealSegment(n Name, s *Segment) ([]byte, SegmentRef, error) {
	message := wire.Append(nil, s.fields)
	sealed, err := k.seal(n.String(), message)
	return sealed, SegmentRef{n.ID, sha256.Sum256(message), int64(len(message))}, err
}

// OpenSegment reads the segment that a head of the given writer names.
func (k *Keys) OpenSegment(writer merkle.NodeID, ref SegmentRef, sealed []byte) (*Segment, error) {
	name, s := SegmentName(writer, ref.ID).String(), new(Segment)
	message, err := k.open(name, sealed)
	if err == nil && sha256.Sum256(message) != ref.Hash {
		err = altered("it is not the one that its writer has signed")
	}
	if err == nil {
		err = decode(message, s.fields)
	}
	if err != nil {
		return nil, backend.Get.Failed(name, err)
	}
	return s, nil
}
