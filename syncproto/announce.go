package syncproto

import (
	"bytes"
	"encoding/binary"
	"iter"
	"math"
	"slices"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// Announcements is a message that sends entries to a peer.
type Announcements struct {
	List         []Announcement
	UploadsEnded bool // SupplyUploading no longer holds for any earlier announcement
}

// An Announcement carries the entry at a path, and optional details that save the receiver a round trip. This package
// does not verify the details against the entry; the receiver must.
type Announcement struct {
	Seq        uint64 // the sender's sequence number, for Ack
	Path       string
	Entry      *merkle.Entry
	Hint       int64            // a directory's mtime, nanoseconds since 1970
	Blocks     merkle.BlockList // of a file; at most maxBlocks
	BlockCount uint64           // length of the block list, even if Blocks is omitted; 0 if not sent
	Data       []byte           // the whole content of a small file; at most MaxInline
	Below      uint64           // number of live entries below a directory; 0 if not sent
	Difference *Difference      // optional, for a file whose block list is omitted
	Edit       bool             // a recent edit and no bulk work, so its content should be fetched first
	Vacated    bool             // of the note of a move: the sender has nothing left at the old name
	Supply     Availability     // of a file that is not empty
	Database   merkle.Hash      // of a database or journal: the digest of the sender's versions of all these; may be zero

	// Files are announced together with their directory. The directory's Ack covers them too.
	Files    merkle.Bundle
	Contents [][]byte // the content of each of Files, or nil if no contents are sent
}

// Limits of an announcement with Files.
const (
	MaxBundleBytes = 1 << 20 // total size of the contents
	MaxBundlePath  = 1024    // bytes of the directory's path, which the receiver repeats for each file
)

// announcedBlocks is the most blocks in an announced list or Difference. The receiver has to request a longer list, and
// gets only the difference if it has another version of the file.
const announcedBlocks = 64

// SetBlocks puts the file's block list into a. If the list is long, it sets only the length.
func (a *Announcement) SetBlocks(list merkle.BlockList) {
	a.BlockCount = uint64(len(list))
	if len(list) <= announcedBlocks {
		a.Blocks = list
	}
}

// SetDifference encodes list, which SetBlocks omitted, as a difference from the content base, whose block list is from.
// A peer that has base then need not request the list. If too much is new, SetDifference does nothing.
func (a *Announcement) SetDifference(base merkle.Hash, from, list merkle.BlockList) {
	d, blocks := &Difference{Base: base}, 0
	for e := range edits(from, list) {
		if blocks += len(e.New); blocks > announcedBlocks || len(d.Edits) == announcedBlocks {
			return
		}
		d.Edits = append(d.Edits, e)
	}
	a.Difference = d
}

// A Move announces that one operation moved a path and everything below it. A receiver whose subtrees have the hashes
// State and TargetState derives all entries and tombstones itself. Any other receiver replies with Expand.
type Move struct {
	Seq         uint64
	From, To    string
	State       merkle.Hash   // hash of the subtree at From, including its own entry
	TargetState merkle.Hash   // the same for To before the move; zero if nothing was known there
	Author      merkle.NodeID // who made the move; zero means the sender
	Stamp       merkle.Stamp
	Token       merkle.Token

	Uncertain *Uncertain     // nil: the derived entries get no gaps for the author's stamps
	Behind    *merkle.Vector // nil: nor for those of other nodes. See reconcile.Author
	Noted     bool           // the announcement of the move's note follows
	Horizon   *merkle.Vector // the author's, on which the derived gaps depend; nil: the receiver takes its own
	Succeeded bool           // another entry has taken over From, so the receiver fetches that before it moves the directory
}

// A RemoveAll announces that one operation deleted a path and everything below it. It works like Move.
type RemoveAll struct {
	Seq    uint64
	Path   string
	State  merkle.Hash   // hash of the subtree, including its own entry
	Author merkle.NodeID // who made the deletion; zero means the sender
	Stamp  merkle.Stamp
	Token  merkle.Token

	Uncertain *Uncertain // nil: the derived entries get no new gaps
}

// An Uncertain says that the author of a Move or RemoveAll may have lost versions, so that the derived entries need
// gaps. It holds the hash of the subtree, and the message's own State is zero.
type Uncertain struct {
	State merkle.Hash
	Since merkle.Stamp // where the gap begins if the replaced entry has no stamp of the author
	First merkle.Stamp // an entry that has this stamp of the author, or a later one, gets no new gap
}

// An Expand requests individual announcements in place of the Move or RemoveAll numbered Seq.
type Expand struct{ Seq uint64 }

// An Ack confirms that the announcements with these sequence numbers were processed. It holds at most MaxAcks.
type Ack struct {
	Seqs     []uint64
	AskedAll bool // the sender has compared the trees, and has asked for all that it lacks of the receiver's
}

func (m *Announcements) kind() Kind { return KindAnnouncements }

func (m *Announcements) fields(c *wire.Codec) {
	wire.CheckedList(c, 1, &m.List, (*Announcement).fields, (*Announcement).check)
	wire.Bool(c, 2, &m.UploadsEnded)
}

func (m *Announcements) check() error { return checkEach(m.List, (*Announcement).check) }

func (a *Announcement) fields(c *wire.Codec) {
	wire.Uint(c, 1, &a.Seq)
	wire.String(c, 2, &a.Path)
	merkle.EntryField(c, 3, &a.Entry)
	wire.Fixed(c, 4, &a.Hint)
	merkle.BlocksField(c, 5, &a.Blocks)
	wire.Uint(c, 6, &a.BlockCount)
	wire.Bytes(c, 7, &a.Data)
	wire.Uint(c, 8, &a.Below)
	wire.Optional(c, 9, &a.Difference, (*Difference).fields)
	merkle.BundleField(c, 10, &a.Files)
	if a.Contents != nil {
		c.Write(11, a.appendContents)
	}
	if all, read := c.Read(11); read {
		c.Fail(a.cutContents(all))
	}
	wire.Bool(c, 12, &a.Edit)
	wire.Bool(c, 13, &a.Vacated)
	wire.Uint(c, 14, &a.Supply)
	wire.Array(c, 15, a.Database[:])
}

func (a *Announcement) appendContents(b []byte) []byte {
	for _, data := range a.Contents {
		b = append(b, data...)
	}
	return b
}

// cutContents splits all into the contents of Files. Each is a copy of its own, so that it can be kept alone.
func (a *Announcement) cutContents(all []byte) error {
	if int64(len(all)) != a.Files.Bytes() || len(all) > MaxBundleBytes {
		return malformed("%d bytes of content for the files in %.200q, whose size is %d", len(all), a.Path, a.Files.Bytes())
	}
	a.Contents = make([][]byte, len(a.Files))
	for i := range a.Files {
		n := a.Files[i].Size
		a.Contents[i], all = bytes.Clone(all[:n]), all[n:]
	}
	return nil
}

// checkFiles validates the files announced with a directory.
func (a *Announcement) checkFiles() error {
	switch {
	case a.Entry.Kind != merkle.Dir || len(a.Path) > MaxBundlePath:
		return malformed("files attached to %.200q, which is not a directory or has more than %d bytes", a.Path, MaxBundlePath)
	case len(a.Files) > merkle.MaxBundle || a.Files.Bytes() > MaxBundleBytes:
		return malformed("%d files of %d bytes with %.200q", len(a.Files), a.Files.Bytes(), a.Path)
	case a.Contents != nil && !slices.EqualFunc(a.Files, a.Contents, func(f merkle.BundledFile, data []byte) bool { return f.Size == int64(len(data)) }):
		return malformed("content sizes do not match the files in %.200q", a.Path)
	}
	return nil
}

func (a *Announcement) check() error {
	if err := checkPath(a.Path); err != nil {
		return err
	}
	switch {
	case a.Entry == nil:
		return malformed("announcement of %.200q without entry", a.Path)
	// Only xattrs can make an entry this large.
	case len(a.Entry.Xattrs) > 0 && len(a.Entry.Append(nil)) > merkle.MaxEntry:
		return malformed("entry of %.200q larger than %d bytes", a.Path, merkle.MaxEntry)
	case len(a.Blocks) > maxBlocks:
		return malformed("%d blocks in the announcement of %.200q", len(a.Blocks), a.Path)
	case len(a.Blocks) > 0 && a.BlockCount != 0 && a.BlockCount != uint64(len(a.Blocks)):
		return malformed("%d blocks, not %d, in the announcement of %.200q", len(a.Blocks), a.BlockCount, a.Path)
	case len(a.Data) > MaxInline:
		return malformed("%d bytes of content in the announcement of %.200q", len(a.Data), a.Path)
	case len(a.Files) > 0 && a.Difference == nil:
		return a.checkFiles()
	case len(a.Files) > 0:
		return malformed("both files and a delta attached to %.200q", a.Path)
	case a.Difference != nil:
		return a.Difference.check()
	}
	return nil
}

// SplitAnnouncements splits list into messages whose frames have at most maxBytes, unless a single announcement is
// larger. The messages alias list.
func SplitAnnouncements(list []Announcement, maxBytes int) iter.Seq[*Announcements] {
	const envelope = 16 // upper bound of the overhead of the frame, and of each announcement
	return func(yield func(*Announcements) bool) {
		var scratch []byte
		start, size := 0, envelope
		for i := range list {
			bare := list[i]
			bare.Contents = nil // counted below, to avoid copying them
			scratch = wire.Append(scratch[:0], bare.fields)
			n := len(scratch) + envelope
			if list[i].Contents != nil {
				n += wire.Size(11, int(bare.Files.Bytes()))
			}
			if i > start && size+n > maxBytes {
				if !yield(&Announcements{List: list[start:i:i]}) {
					return
				}
				start, size = i, envelope
			}
			size += n
		}
		if start < len(list) {
			yield(&Announcements{List: list[start:]})
		}
	}
}

func (m *Move) kind() Kind { return KindMove }

func (m *Move) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Seq)
	wire.String(c, 2, &m.From)
	wire.String(c, 3, &m.To)
	wire.Array(c, 4, m.State[:])
	wire.Array(c, 5, m.Author[:])
	wire.Uint(c, 6, &m.Stamp)
	wire.Uint(c, 7, &m.Token.Generation)
	wire.Uint(c, 8, &m.Token.Index)
	wire.Array(c, 9, m.TargetState[:])
	wire.Optional(c, 10, &m.Uncertain, (*Uncertain).fields)
	wire.Optional(c, 11, &m.Behind, func(v *merkle.Vector, c *wire.Codec) { merkle.VectorField(c, 1, v) })
	wire.Bool(c, 12, &m.Noted)
	wire.Optional(c, 13, &m.Horizon, func(v *merkle.Vector, c *wire.Codec) { merkle.VectorField(c, 1, v) })
	wire.Bool(c, 14, &m.Succeeded)
}

func (u *Uncertain) fields(c *wire.Codec) {
	wire.Array(c, 1, u.State[:])
	wire.Uint(c, 2, &u.Since)
	wire.Uint(c, 3, &u.First)
}

func (m *Move) check() error {
	if err := checkPath(m.From); err != nil {
		return err
	}
	if m.Stamp == 0 {
		return malformed("move of %.200q without stamp", m.From)
	}
	return checkPath(m.To)
}

func (m *RemoveAll) kind() Kind { return KindRemoveAll }

func (m *RemoveAll) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Seq)
	wire.String(c, 2, &m.Path)
	wire.Array(c, 4, m.State[:])
	wire.Array(c, 5, m.Author[:])
	wire.Uint(c, 6, &m.Stamp)
	wire.Uint(c, 7, &m.Token.Generation)
	wire.Uint(c, 8, &m.Token.Index)
	wire.Optional(c, 10, &m.Uncertain, (*Uncertain).fields)
}

func (m *RemoveAll) check() error {
	if m.Stamp == 0 {
		return malformed("removal of %.200q without stamp", m.Path)
	}
	return checkPath(m.Path)
}

func (m *Expand) kind() Kind { return KindExpand }

func (m *Expand) fields(c *wire.Codec) { wire.Uint(c, 1, &m.Seq) }

func (m *Expand) check() error { return nil }

func (m *Ack) kind() Kind { return KindAck }

// fields encodes the sequence numbers as one field of packed varints.
func (m *Ack) fields(c *wire.Codec) {
	if len(m.Seqs) > 0 {
		c.Write(1, func(b []byte) []byte {
			for _, seq := range m.Seqs {
				b = binary.AppendUvarint(b, seq)
			}
			return b
		})
	}
	for b, _ := c.ReadItem(1); len(b) > 0; {
		seq, n := binary.Uvarint(b)
		if n <= 0 || len(m.Seqs) == MaxAcks {
			c.Fail(malformed("truncated number, or more than %d numbers", MaxAcks))
			return
		}
		m.Seqs, b = append(m.Seqs, seq), b[n:]
	}
	wire.Bool(c, 2, &m.AskedAll)
}

func (m *Ack) check() error {
	if len(m.Seqs) > MaxAcks {
		return malformed("%d numbers", len(m.Seqs))
	}
	return nil
}

// Batch marks the start or end of announcements that were published as one operation. The receiver must apply none of
// them until it has all. Unrelated announcements between the two marks are applied with the batch.
type Batch struct {
	Author merkle.NodeID // who made the operation; zero means the sender
	Stamp  merkle.Stamp
	End    bool
	// Unordered means that no command has made the batch. It is a rename, or a replaced directory, and waits for
	// nothing that does not concern its own paths.
	Unordered bool
}

func (m *Batch) kind() Kind { return KindBatch }

func (m *Batch) fields(c *wire.Codec) {
	wire.Array(c, 1, m.Author[:])
	wire.Uint(c, 2, &m.Stamp)
	wire.Bool(c, 3, &m.End)
	wire.Bool(c, 4, &m.Unordered)
}

func (m *Batch) check() error {
	if m.Stamp == 0 {
		return malformed("batch without stamp")
	}
	return nil
}

// A Total is the size of a long transfer from the sender, including what is already acknowledged, and without
// directories. It is only for showing progress. It is sent again when it changes, and as zero when the transfer is
// over.
type Total struct{ Files, Bytes uint64 }

func (m *Total) kind() Kind { return KindTotal }

func (m *Total) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.Files)
	wire.Uint(c, 2, &m.Bytes)
}

func (m *Total) check() error {
	if m.Files > math.MaxInt32 || m.Bytes > math.MaxInt64 {
		return malformed("total of %d files and %d bytes", m.Files, m.Bytes)
	}
	return nil
}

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

// A MergeQuery asks the author of one of two conflicting versions to merge them. The sender cannot merge them, and has
// already announced its own version. The reply is the same message with Done set. It follows the announcement of the
// merged version, if there is one. Only peers whose Hello has MergeQueries are asked.
type MergeQuery struct {
	ID   uint64 // chosen by the requester
	Path string
	// Author is set if the requester made one of the two versions. The peer may be asking it in turn, and so answers
	// without waiting for answers of its own.
	Author bool
	Done   bool
}

func (m *MergeQuery) kind() Kind { return KindMergeQuery }

func (m *MergeQuery) fields(c *wire.Codec) {
	wire.Uint(c, 1, &m.ID)
	wire.String(c, 2, &m.Path)
	wire.Bool(c, 3, &m.Author)
	wire.Bool(c, 4, &m.Done)
}

func (m *MergeQuery) check() error { return checkPath(m.Path) }
