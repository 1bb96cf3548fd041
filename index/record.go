package index

import (
	"cmp"
	"fmt"

	"resonate/merkle"
	"resonate/wire"
)

// Disk is what a path looked like on disk when resonate last left or read it. It is never hashed and never exchanged.
type Disk struct {
	Kind  merkle.Kind
	Mode  uint32 // permission bits
	Inode uint64
	Size  int64 // bytes
	MTime int64 // nanoseconds since 1970
	// Checked is the wall clock, in nanoseconds since 1970, at which the content was read or the file put in place. A
	// file whose mtime is not clearly older may have been written again in the same tick of the clock, unseen.
	Checked   int64
	XattrHash merkle.Hash // over the extended attributes as they were left; zero: none, or not looked at
	// Looked is the wall clock, in nanoseconds since 1970, at which the attributes beside content, mode and times were read or
	// set. Where nothing changed at the inode since (ctime), they need not be read again. 0: never.
	Looked  int64
	Refused string // what is agreed and cannot be had here: names of extended attributes and others that the replica gives, each ended by a NUL
	Owner   string // "uid:gid" as they were left, where ownership is kept
	// CTime is when the inode had last changed, in nanoseconds since 1970, while the content was what it was read or
	// written as: where the file has another one by now, it may hold anything. 0: not known, as in all records of earlier
	// versions.
	CTime int64
}

// A Record is everything known of one path. The zero Record is that of a path of which nothing is known.
type Record struct {
	Entry   *merkle.Entry // what is agreed; nil: nothing
	Disk    Disk          // zero: nothing on disk
	Hint    int64         // a directory's mtime, nanoseconds since 1970, beside its entry
	Suspect bool          // what is on disk is damaged, may be, or is being undone: see Unwanted
	Ignored bool          // ignored when last looked at: that Disk is not so any more is no change
	Behind  bool          // Disk is of an earlier version than Entry, which came in while the path was ignored
	Held    bool          // what was done there waits for the user's word: not to be published
	// Before is what was agreed before Entry, the oldest first, as far as others may have changed the path without having seen
	// more: the bases of merges. At most MaxBefore.
	Before []*merkle.Entry
	// Unwanted identifies, in a suspect record, what Entry is to replace. Zero: a file of the size and mtime in Disk.
	Unwanted merkle.Hash
}

// zero tells whether nothing is known.
func (r *Record) zero() bool {
	return r.Entry == nil && r.Disk == (Disk{}) && r.Hint == 0 && !r.Suspect && !r.Ignored && !r.Behind && !r.Held &&
		len(r.Before) == 0
}

// MaxBefore is how many earlier versions a record has at most.
const MaxBefore = 4

// A place is what a stored record holds besides the Record.
type place struct {
	dir    uint64           // ID of the directory that the path is, 0: nothing below it was ever recorded
	block  merkle.BlockList // the block list, where it is one block
	apart  uint64           // the number of blocks, where they lie in a bucket of their own
	record bool             // a Record is there; else the path is known only for what lies below it
}

// recordAgreed is the field of a record that holds its entry.
const recordAgreed = 1

// The fields of a record that hold its place.
const recordDir, recordBlock, recordApart = 6, 7, 8

// A part says which fields of a stored record a decoder needs. To find a path costs no decoding of entries.
type part int

const (
	bothParts part = iota
	recordAlone
	placeAlone
)

// fields names the fields of a stored record, with its place. Their numbers are part of the format.
func (r *Record) fields(c *wire.Codec, p *place, needed part) {
	var retired *merkle.Entry // the format has a field for a pending entry, which resonate does not write
	c.Skim(needed == placeAlone)
	merkle.EntryField(c, recordAgreed, &r.Entry)
	wire.Message(c, 2, r.Disk.fields)
	wire.Fixed(c, 3, &r.Hint)
	merkle.EntryField(c, 4, &retired)
	flagField(c, 5, &r.Suspect)
	c.Skim(needed == recordAlone)
	wire.Uint(c, recordDir, &p.dir)
	merkle.BlocksField(c, recordBlock, &p.block)
	wire.Uint(c, recordApart, &p.apart)
	c.Skim(needed == placeAlone)
	flagField(c, 9, &r.Ignored)
	flagField(c, 10, &r.Behind)
	r.beforeField(c, 11)
	flagField(c, 12, &r.Held)
	wire.Array(c, 13, r.Unwanted[:])
	p.record = c.Seen()&^(1<<recordDir|1<<recordBlock|1<<recordApart) != 0
}

// beforeField names the repeated field of the earlier versions.
func (r *Record) beforeField(c *wire.Codec, n wire.Number) {
	for _, e := range r.Before {
		c.Write(n, e.Append)
	}
	if b, read := c.ReadItem(n); read && len(r.Before) == MaxBefore {
		c.Fail(fmt.Errorf("more than %d earlier versions: %w", MaxBefore, merkle.ErrFormat))
	} else if read {
		e, err := merkle.DecodeEntry(b)
		r.Before = append(r.Before, e)
		c.Fail(err)
	}
}

func (d *Disk) fields(c *wire.Codec) {
	wire.Uint(c, 1, &d.Kind)
	wire.Uint(c, 2, &d.Mode)
	wire.Uint(c, 3, &d.Inode)
	wire.Uint(c, 4, &d.Size)
	wire.Fixed(c, 5, &d.MTime)
	wire.Fixed(c, 6, &d.Checked)
	wire.Array(c, 7, d.XattrHash[:])
	wire.Fixed(c, 8, &d.Looked)
	wire.String(c, 9, &d.Refused)
	wire.String(c, 10, &d.Owner)
	wire.Fixed(c, 11, &d.CTime)
}

func appendRecord(b []byte, r Record, p place) []byte {
	return wire.Append(b, func(c *wire.Codec) { r.fields(c, &p, bothParts) })
}

// decodeRecord reads the Record part of what appendRecord wrote. It keeps no reference to b.
func decodeRecord(b []byte) (r Record, err error) {
	err = strict.Decode(b, r.fieldsAlone)
	return r, err
}

// fieldsAlone names the fields of a record without its place.
func (r *Record) fieldsAlone(c *wire.Codec) { r.fields(c, new(place), recordAlone) }

// decodePlace reads the other part.
func decodePlace(b []byte) (p place, err error) {
	var skimmed Record
	err = strict.Decode(b, func(c *wire.Codec) { skimmed.fields(c, &p, placeAlone) })
	return p, cmp.Or(err, p.check())
}

// A decoder reads many stored records, one after the other, into the same memory.
type decoder struct {
	record  Record
	place   place
	entries merkle.EntryDecoder
}

// decode reads both parts into d.record and d.place. The next call overwrites the record's entry.
func (d *decoder) decode(b []byte) error {
	d.record, d.place = Record{}, place{}
	err := strict.Decode(b, d.fields)
	return cmp.Or(err, d.place.check())
}

func (d *decoder) fields(c *wire.Codec) {
	if b, read := c.Read(recordAgreed); read {
		var err error
		d.record.Entry, err = d.entries.Decode(b)
		c.Fail(err)
	}
	d.record.fields(c, &d.place, bothParts)
}

// check tells whether the block list is in one place, and in the right one.
func (p *place) check() error {
	if len(p.block) > 1 || len(p.block) == 1 && p.apart > 0 || p.apart == 1 {
		return fmt.Errorf("record with a block list in two places, or in the wrong one: %w", merkle.ErrFormat)
	}
	return nil
}
