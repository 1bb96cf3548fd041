package syncproto

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"resonate/merkle"
	"resonate/wire"
)

// Announcements tell entries to a peer.
type Announcements struct{ List []Announcement }

// An Announcement tells the entry at a path, and perhaps more about it, to spare the receiver a round trip. What goes
// beyond the entry is not checked against it here: the receiver does.
type Announcement struct {
	Seq        uint64 // the sender's number, for Ack
	Path       string
	Entry      *merkle.Entry
	Hint       int64            // a directory's mtime, nanoseconds since 1970
	Blocks     merkle.BlockList // of a file; at most MaxBlocks
	BlockCount uint64           // length of the list, for where it is left out; 0: not told
	Data       []byte           // all of a small file; at most MaxInline
	Below      uint64           // of a directory: how many entries live below it; 0: not told
	Difference *Difference      // of a file whose list is left out; nil: not told

	// Files in a directory that are announced with it, to a peer whose hello allows that. An Ack stands for them, too.
	Files    merkle.Bundle
	Contents [][]byte // of each of Files, with its size; nil: none goes along
}

// Bounds of an announcement that has files with it.
const (
	MaxBundleBytes = 1 << 20 // of all contents
	MaxBundlePath  = 1024    // bytes of the directory's path, which the receiver repeats for each file
)

// announcedBlocks is how many blocks a list that is announced has at most, and the difference that is told of a longer one. What is
// longer is asked for: whoever has another version of the file is told the difference alone.
const announcedBlocks = 64

// SetBlocks puts the block list of the file into a, or, where it is long, only its length.
func (a *Announcement) SetBlocks(list merkle.BlockList) {
	a.BlockCount = uint64(len(list))
	if len(list) <= announcedBlocks {
		a.Blocks = list
	}
}

// SetDifference tells the block list of the file, which SetBlocks has left out, as the difference to that of the content base, unless much
// is new: who has that content need not ask for the list.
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

// A Move tells that a path and all below it is now elsewhere, by one operation. A receiver whose subtrees have the hashes
// State and Stood derives every entry and tombstone; another answers with Expand.
type Move struct {
	Seq      uint64
	From, To string
	State    merkle.Hash   // over the subtree at From, its own entry included
	Stood    merkle.Hash   // the same at To, before the move; zero: nothing was known there
	Author   merkle.NodeID // whose operation it is; zero: the sender's
	Stamp    merkle.Stamp
	Token    merkle.Token
}

// A RemoveAll tells that a path and all below it was deleted by one operation, as Move does of a move.
type RemoveAll struct {
	Seq    uint64
	Path   string
	State  merkle.Hash   // over the subtree, its own entry included
	Author merkle.NodeID // whose operation it is; zero: the sender's
	Stamp  merkle.Stamp
	Token  merkle.Token
}

// An Expand asks for the announcements that the Move or RemoveAll of number Seq stands for.
type Expand struct{ Seq uint64 }

// An Ack says that everything announced under these numbers has been dealt with. At most MaxAcks of them.
type Ack struct{ Seqs []uint64 }

func (m *Announcements) kind() Kind { return KindAnnouncements }

func (m *Announcements) fields(c *wire.Codec) {
	wire.CheckedList(c, 1, &m.List, (*Announcement).fields, (*Announcement).check)
}

func (m *Announcements) check() error {
	for i := range m.List {
		if err := m.List[i].check(); err != nil {
			return err
		}
	}
	return nil
}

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
}

func (a *Announcement) appendContents(b []byte) []byte {
	for _, data := range a.Contents {
		b = append(b, data...)
	}
	return b
}

// cutContents takes the contents of Files from a copy of all.
func (a *Announcement) cutContents(all []byte) error {
	if int64(len(all)) != a.Files.Bytes() || len(all) > MaxBundleBytes {
		return malformed("%d bytes with the files in %.200q, which have %d", len(all), a.Path, a.Files.Bytes())
	}
	all = bytes.Clone(all)
	a.Contents = make([][]byte, len(a.Files))
	for i := range a.Files {
		n := a.Files[i].Size
		a.Contents[i], all = all[:n:n], all[n:]
	}
	return nil
}

// checkFiles checks the files that go with a directory.
func (a *Announcement) checkFiles() error {
	switch {
	case a.Entry.Kind != merkle.Dir || len(a.Path) > MaxBundlePath:
		return malformed("files with %.200q, which is no directory or has more than %d bytes", a.Path, MaxBundlePath)
	case len(a.Files) > merkle.MaxBundle || a.Files.Bytes() > MaxBundleBytes:
		return malformed("%d files of %d bytes with %.200q", len(a.Files), a.Files.Bytes(), a.Path)
	case a.Contents != nil && !slices.EqualFunc(a.Files, a.Contents, func(f merkle.BundledFile, data []byte) bool { return f.Size == int64(len(data)) }):
		return malformed("contents of other sizes than the files in %.200q", a.Path)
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
	case len(a.Entry.Xattrs) > 0 && len(a.Entry.Append(nil)) > merkle.MaxEntry: // nothing else makes it so large
		return malformed("entry of %.200q larger than %d bytes", a.Path, merkle.MaxEntry)
	case len(a.Blocks) > MaxBlocks:
		return malformed("%d blocks in the announcement of %.200q", len(a.Blocks), a.Path)
	case len(a.Blocks) > 0 && a.BlockCount != 0 && a.BlockCount != uint64(len(a.Blocks)):
		return malformed("%d blocks, not %d, in the announcement of %.200q", len(a.Blocks), a.BlockCount, a.Path)
	case len(a.Data) > MaxInline:
		return malformed("%d bytes of content in the announcement of %.200q", len(a.Data), a.Path)
	case len(a.Files) > 0 && a.Difference == nil:
		return a.checkFiles()
	case len(a.Files) > 0:
		return malformed("files and a difference with %.200q", a.Path)
	case a.Difference != nil:
		return a.Difference.check()
	}
	return nil
}

// SplitAnnouncements yields list in messages whose frames have at most maxBytes, save where one announcement alone has
// more. The messages alias list.
func SplitAnnouncements(list []Announcement, maxBytes int) iter.Seq[*Announcements] {
	const envelope = 16 // bytes around the messages and around each, at most
	return func(yield func(*Announcements) bool) {
		var scratch []byte
		start, size := 0, envelope
		for i := range list {
			bare := list[i]
			bare.Contents = nil // which need not be copied to be counted
			scratch = wire.Append(scratch[:0], bare.fields)
			n := len(scratch) + envelope
			if list[i].Contents != nil {
				n += wire.Size(11, int(bare.Files.Bytes()))
			}
			if i > start && size+n > maxBytes {
				if !yield(&Announcements{list[start:i:i]}) {
					return
				}
				start, size = i, envelope
			}
			size += n
		}
		if start < len(list) {
			yield(&Announcements{list[start:]})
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
	wire.Array(c, 9, m.Stood[:])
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

// fields names one field, in which the numbers are packed: varints in a row.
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
			c.Fail(malformed("number cut short, or more than %d of them", MaxAcks))
			return
		}
		m.Seqs, b = append(m.Seqs, seq), b[n:]
	}
}

func (m *Ack) check() error {
	if len(m.Seqs) > MaxAcks {
		return malformed("%d numbers", len(m.Seqs))
	}
	return nil
}
