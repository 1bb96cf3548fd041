package catalog

import (
	"errors"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A Record describes a path as this node last found or left it on disk. A folder of a million files has a million
// records, so the fields that most paths lack are kept apart.
type Record struct {
	Inode           uint64 // this and the next ones as in index.Disk
	Size            int64
	MTime           int64
	Checked, Looked int64
	CTime           int64
	Mode            uint32
	Kind            merkle.Kind
	Suspect         bool
	Ignored         bool // the path was ignored when it was last scanned: Disk is what was there before
	Behind          bool // Disk is of an earlier version: the synced one arrived while the path was ignored
	extra           *recordExtra
}

// recordExtra has the fields that few records need. It is not allocated while all are zero.
type recordExtra struct {
	xattrHash      merkle.Hash
	refused, owner string
	dirMTime       int64            // a directory's mtime as announced
	blocks         merkle.BlockList // of a file; nil if the list is only in the index
	before         []*merkle.Entry  // as in index.Record
	unwanted       merkle.Hash      // as in index.Record
	standIn        bool             // as in index.Record
}

// Disk returns what the path looks like on disk.
func (rec *Record) Disk() index.Disk {
	d := index.Disk{
		Kind: rec.Kind, Mode: rec.Mode, Inode: rec.Inode, Size: rec.Size, MTime: rec.MTime,
		Checked: rec.Checked, ReadAt: rec.Looked, CTime: rec.CTime,
	}
	if rec.extra != nil {
		d.XattrHash, d.Refused, d.Owner = rec.extra.xattrHash, rec.extra.refused, rec.extra.owner
	}
	return d
}

// SetDisk sets what Disk returns.
func (rec *Record) SetDisk(d index.Disk) {
	rec.Kind, rec.Mode, rec.Inode, rec.Size, rec.MTime = d.Kind, d.Mode, d.Inode, d.Size, d.MTime
	rec.Checked, rec.Looked, rec.CTime = d.Checked, d.ReadAt, d.CTime
	more := rec.more()
	more.xattrHash, more.refused, more.owner = d.XattrHash, d.Refused, d.Owner
	rec.setMore(more)
}

// DirMTime returns a directory's mtime as it was announced, or 0.
func (rec *Record) DirMTime() int64 { return rec.more().dirMTime }

// SetDirMTime sets what DirMTime returns.
func (rec *Record) SetDirMTime(mtime int64) {
	more := rec.more()
	more.dirMTime = mtime
	rec.setMore(more)
}

// Blocks returns the block list of a file, or nil if the list is only in the index.
func (rec *Record) Blocks() merkle.BlockList { return rec.more().blocks }

// SetBlocks sets what Blocks returns.
func (rec *Record) SetBlocks(list merkle.BlockList) {
	more := rec.more()
	more.blocks = list
	rec.setMore(more)
}

// Before returns the earlier synced versions that may still be the base of a merge.
func (rec *Record) Before() []*merkle.Entry { return rec.more().before }

// SetBefore sets what Before returns.
func (rec *Record) SetBefore(list []*merkle.Entry) {
	more := rec.more()
	more.before = list
	rec.setMore(more)
}

// SetStandIn notes whether a user made the directory while the synced one was not downloaded.
func (rec *Record) SetStandIn(is bool) {
	more := rec.more()
	more.standIn = is
	rec.setMore(more)
}

// SetSuspect makes the record suspect, and notes the fingerprint of the content that is to be replaced.
func (rec *Record) SetSuspect(fingerprint merkle.Hash) {
	more := rec.more()
	more.unwanted = fingerprint
	rec.setMore(more)
	rec.Suspect = true
}

// ClearSuspect undoes SetSuspect.
func (rec *Record) ClearSuspect() {
	rec.SetSuspect(merkle.Hash{})
	rec.Suspect = false
}

func (rec *Record) more() recordExtra {
	if rec.extra == nil {
		return recordExtra{}
	}
	return *rec.extra
}

func (rec *Record) setMore(more recordExtra) {
	switch {
	case more.xattrHash.IsZero() && more.refused == "" && more.owner == "" && more.dirMTime == 0 && more.blocks == nil && more.before == nil &&
		more.unwanted.IsZero() && !more.standIn:
		rec.extra = nil
	case rec.extra == nil:
		rec.extra = new(more) // not its address: every call would allocate
	default:
		*rec.extra = more
	}
}

// Unwanted returns the fingerprint that SetSuspect has noted, or zero.
func (rec *Record) Unwanted() merkle.Hash { return rec.more().unwanted }

// ErrChanged means that a file on disk is no longer as it was recorded, or as it was last seen.
var ErrChanged = errors.New("changed locally in the meantime")

// Distrust marks a file's content as untrusted. The file is then read again whatever its stat says, and is not
// published.
func (rec *Record) Distrust() {
	rec.Suspect = true
	rec.MarkForReread(Damaged)
}

// HoldsSyncedFile reports whether a record says that the synced version of a file is on disk. rec may be nil.
func (rec *Record) HoldsSyncedFile() bool {
	return rec != nil && rec.Kind == merkle.File && !rec.Ignored && !rec.Behind
}

// FitsBundle reports whether rec, which may be nil, is that of a synced file, and says no more than Disk and Blocks.
func (rec *Record) FitsBundle() bool {
	return rec.HoldsSyncedFile() && !rec.Suspect && rec.Before() == nil && rec.Unwanted().IsZero()
}

// Load sets the entry and the record of a path from their stored form.
func (cat *Catalog) Load(path string, from index.Record) {
	var rec Record
	rec.Suspect, rec.Ignored, rec.Behind = from.Suspect, from.Ignored, from.Behind
	if !from.Unwanted.IsZero() {
		rec.SetSuspect(from.Unwanted)
	}
	rec.SetDisk(from.Disk)
	rec.SetDirMTime(from.Hint)
	rec.SetBefore(from.Before)
	rec.SetStandIn(from.Placeholder)
	if from.Entry != nil {
		cat.PutEntry(path, from.Entry)
		cat.NoteStamps(from.Entry.Version.Vector)
	}
	cat.SetWithheld(path, from.Withheld && from.Entry.Live())
	cat.PackRecord(path, rec)
	cat.dropEmpty(path)
}

// Stored returns the stored form of a path's entry and record. A path with a held change is stored without them, too.
// The result is read-only.
func (cat *Catalog) Stored(path string, held bool) index.Change {
	e, rec := cat.Tree.Get(path), cat.Record(path)
	if rec == nil && e == nil && !held {
		return index.Change{Path: path}
	}
	if rec == nil {
		rec = &Record{}
	}
	if *rec == (Record{}) && !e.Live() { // a move leaves as many as it has files
		if cat.tombstone == nil || cat.tombstone.Entry != e {
			cat.tombstone = &index.Record{Entry: e}
		}
		return index.Change{Path: path, Record: cat.tombstone}
	}
	blocks := cat.UnsavedBlocks(path, rec, e)
	return index.Change{
		Path: path,
		Record: &index.Record{
			Entry: e, Disk: rec.Disk(), Hint: rec.DirMTime(), Ignored: rec.Ignored, Behind: rec.Behind, Before: rec.Before(),
			Suspect: rec.Suspect, Unwanted: rec.Unwanted(), Placeholder: rec.more().standIn, Withheld: cat.withheld[path],
		},
		Blocks:     blocks,
		KeepBlocks: blocks == nil && e.Live() && e.Kind == merkle.File && e.Size > 0,
	}
}
