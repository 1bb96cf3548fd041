package catalog

import (
	"resonate/index"
	"resonate/merkle"
)

// Load sets the entry and the record of a path from their stored form.
func (cat *Catalog) Load(path string, from index.Record) {
	var rec Record
	rec.Suspect, rec.Ignored, rec.Behind = from.Suspect, from.Ignored, from.Behind
	if !from.Unwanted.IsZero() {
		rec.Condemn(from.Unwanted)
	}
	rec.SetDisk(from.Disk)
	rec.SetDirMTime(from.Hint)
	rec.SetBefore(from.Before)
	if from.Entry != nil {
		cat.PutEntry(path, from.Entry)
		cat.NoteStamps(from.Entry.Version.Vector)
	}
	cat.PackRecord(path, rec)
}

// Stored returns the stored form of a path's entry and record. A path with a held change is stored without them, too.
func (cat *Catalog) Stored(path string, held bool) index.Change {
	e, rec := cat.Tree.Get(path), cat.Record(path)
	if rec == nil && e == nil && !held {
		return index.Change{Path: path}
	}
	if rec == nil {
		rec = &Record{}
	}
	blocks := cat.UnsavedBlocks(path, rec, e)
	return index.Change{
		Path: path,
		Record: &index.Record{
			Entry: e, Disk: rec.Disk(), Hint: rec.DirMTime(), Ignored: rec.Ignored, Behind: rec.Behind, Before: rec.Before(),
			Suspect: rec.Suspect, Held: held, Unwanted: rec.Unwanted(),
		},
		Blocks:     blocks,
		KeepBlocks: blocks == nil && e.Live() && e.Kind == merkle.File && e.Size > 0,
	}
}
