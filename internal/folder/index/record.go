package index

import (
	"cmp"
	"fmt"

	"resonate/merkle"
	"resonate/pkg/encoding/wire"
)

// Disk is the on-disk state of a path when resonate last wrote or read it. It is never hashed or sent to peers.
type Disk struct {
	Kind  merkle.Kind
	Mode  uint32 // permission bits
	Inode uint64
	Size  int64 // bytes
	MTime int64 // nanoseconds since 1970
	// Checked is the wall clock, in nanoseconds since 1970, at which the content was read or the file put in place. If
	// the mtime is not clearly older, the file may have been modified unnoticed within the same clock tick.
	Checked   int64
	XattrHash merkle.Hash // of the extended attributes on disk; zero if there are none, or they were not read
	// ReadAt is the wall clock, in nanoseconds since 1970, at which the metadata other than mode and times was last
	// read or set, or 0 if never. If the ctime has not changed since, it need not be read again.
	ReadAt  int64
	Refused string // NUL-terminated names of synced xattrs and other metadata that cannot be set here
	Owner   string // "uid:gid" on disk, if ownership is synced
	// CTime is the inode's ctime, in nanoseconds since 1970, when the content was last known. If the file's ctime now
	// differs, the content may have changed. It is 0 if unknown, as in all records of earlier releases.
	CTime int64
}

// A Record is everything known about one path. The zero Record means that nothing is known.
type Record struct {
	Entry   *merkle.Entry // the synced version, or nil
	Disk    Disk          // zero: nothing on disk
	Hint    int64         // a directory's mtime in nanoseconds since 1970, which is not part of its entry
	Suspect bool          // the file on disk is or may be damaged, or is being undone: see Unwanted
	Ignored bool          // ignored at the last scan, so a difference from Disk is not a change
	Behind  bool          // Disk is older than Entry, which arrived while the path was ignored
	Held    bool          // the local change needs the user's approval, and must not be published
	// Before holds earlier synced versions, oldest first, that another node may still have based a change on. They are
	// the bases of merges. At most MaxBefore.
	Before []*merkle.Entry
	// Unwanted identifies, in a suspect record, what Entry is to replace. Zero: a file of the size and mtime in Disk.
	Unwanted    merkle.Hash
	Hold        Hold // why the local change is held
	Placeholder bool // a user made this directory while the synced one was not downloaded
	Withheld    bool // the content of Entry is not here, because the nodes that have it ignore it
}

func (r *Record) zero() bool {
	return r.Entry == nil && r.Disk == (Disk{}) && r.Hint == 0 && !r.Suspect && !r.Ignored && !r.Behind && !r.Held &&
		len(r.Before) == 0 && r.Hold == Hold{} && !r.Placeholder && !r.Withheld
}

// MaxBefore is the most earlier versions in a record.
const MaxBefore = 4

// A storageInfo is what a stored record holds besides the Record.
type storageInfo struct {
	dir            uint64           // the path's directory ID; 0 if nothing was ever recorded below it
	block          merkle.BlockList // the block list, if it has one block
	separateBlocks uint64           // the number of blocks, if the list is in the blocks bucket
	record         bool             // there is a Record; otherwise the key exists only for its children
}

// recordEntryField is the field of a record that holds its entry.
const recordEntryField = 1

// The fields of a record that hold its place.
const recordDir, recordBlock, recordSeparateBlocks = 6, 7, 8

// A part says which fields of a stored record a decoder needs. Looking up a path does not decode entries.
type part int

const (
	bothParts part = iota
	recordOnly
	storageOnly
)

// fields encodes or decodes the fields of a stored record, with its place. Their numbers are part of the format.
func (r *Record) fields(c *wire.Codec, p *storageInfo, needed part) {
	var retired *merkle.Entry // the format has a field for a pending entry, which resonate does not write
	c.Skim(needed == storageOnly)
	merkle.EntryField(c, recordEntryField, &r.Entry)
	wire.Message(c, 2, r.Disk.fields)
	wire.Fixed(c, 3, &r.Hint)
	merkle.EntryField(c, 4, &retired)
	flagField(c, 5, &r.Suspect)
	c.Skim(needed == recordOnly)
	wire.Uint(c, recordDir, &p.dir)
	merkle.BlocksField(c, recordBlock, &p.block)
	wire.Uint(c, recordSeparateBlocks, &p.separateBlocks)
	c.Skim(needed == storageOnly)
	flagField(c, 9, &r.Ignored)
	flagField(c, 10, &r.Behind)
	r.beforeField(c, 11)
	flagField(c, 12, &r.Held)
	wire.Array(c, 13, r.Unwanted[:])
	wire.Message(c, 14, r.Hold.fields)
	flagField(c, 15, &r.Placeholder)
	flagField(c, 16, &r.Withheld)
	p.record = c.Seen()&^(1<<recordDir|1<<recordBlock|1<<recordSeparateBlocks) != 0
}

// beforeField encodes or decodes the repeated field of the earlier versions.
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
	wire.Fixed(c, 8, &d.ReadAt)
	wire.String(c, 9, &d.Refused)
	wire.String(c, 10, &d.Owner)
	wire.Fixed(c, 11, &d.CTime)
}

func appendRecord(b []byte, r Record, p storageInfo) []byte {
	return wire.Append(b, func(c *wire.Codec) { r.fields(c, &p, bothParts) })
}

// decodeRecord reads the Record part of what appendRecord wrote. It keeps no reference to b.
func decodeRecord(b []byte) (r Record, err error) {
	err = strict.Decode(b, r.fieldsAlone)
	return r, err
}

// fieldsAlone encodes or decodes the fields of a record without its place.
func (r *Record) fieldsAlone(c *wire.Codec) { r.fields(c, new(storageInfo), recordOnly) }

// decodeStorageInfo reads the other part.
func decodeStorageInfo(b []byte) (p storageInfo, err error) {
	var skimmed Record
	err = strict.Decode(b, func(c *wire.Codec) { skimmed.fields(c, &p, storageOnly) })
	return p, cmp.Or(err, p.check())
}

// A decoder reads many stored records, in turn, into the same memory.
type decoder struct {
	record  Record
	storage storageInfo
	entries merkle.EntryDecoder
}

// decode reads both parts into d.record and d.place. The next call overwrites the record's entry.
func (d *decoder) decode(b []byte) error {
	d.record, d.storage = Record{}, storageInfo{}
	err := strict.Decode(b, d.fields)
	return cmp.Or(err, d.storage.check())
}

func (d *decoder) fields(c *wire.Codec) {
	if b, read := c.Read(recordEntryField); read {
		var err error
		d.record.Entry, err = d.entries.Decode(b)
		c.Fail(err)
	}
	d.record.fields(c, &d.storage, bothParts)
}

// check verifies that the block list is stored in exactly the right place.
func (p *storageInfo) check() error {
	if len(p.block) > 1 || len(p.block) == 1 && p.separateBlocks > 0 || p.separateBlocks == 1 {
		return fmt.Errorf("record with a block list in two places, or in the wrong one: %w", merkle.ErrFormat)
	}
	return nil
}
