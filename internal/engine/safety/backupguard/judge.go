package backupguard

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A Verdict says what a difference between the folder and the index means.
type Verdict uint8

// The verdicts.
const (
	Edit           Verdict = iota // a user has made it: it is published
	Outdated                      // the copy predates the synced version, which is restored
	RepairMetadata                // the same, and only the metadata differ
	Unclear                       // the user decides
	Forgotten                     // it was synced, and the state has forgotten that: the peers' version counts
	Evicted                       // the state has forgotten that the file is not downloaded
)

// A Difference is what the first scan has found at a path.
type Difference struct {
	Synced *merkle.Entry
	Have   *merkle.Attributes // nil: nothing is there
	Disk   index.Disk         // of Have
	// Newer is true if the synced version is newer than the copy: see postdates. For a directory it is also true if
	// something below it is.
	Newer     bool
	InUnclear bool // the directory that it is in is Unclear, and is not synced
	Created   bool // Have was created since the records were saved
	MayLack   bool // the node is lazy, and a file is missing from a directory that is still there
	Withdrawn bool // the path was deleted only as a part of the folder's removal
	Obsolete  bool // Have is the journal of a database that has been updated on this disk since
}

// alike reports whether Have differs from the synced version in its metadata at most.
func (d *Difference) alike() bool {
	return d.Have != nil && d.Synced.Live() && merkle.SameContent(d.Synced, &merkle.Entry{Attributes: *d.Have})
}

// older reports whether Have is a file that is dated before the synced version, and has another content.
func (d *Difference) older() bool {
	isFile := d.Have != nil && d.Have.Kind == merkle.File
	return isFile && d.Synced.Live() && !d.alike() && d.Have.MTime < d.Synced.MTime
}

// postdates reports whether a synced version, with its record, came after the copy was made.
func postdates(m index.Mismatch, e *merkle.Entry, recorded index.Disk) bool {
	return recorded.CTime > m.AsOf && e.Kind != merkle.Dir || time.UnixMicro(int64(e.Version.Stamp)).After(time.Unix(0, m.AsOf))
}

// Judge decides what a difference means. It restores only what is surely newer than the copy, and publishes only what
// surely replaces nothing newer.
func Judge(m index.Mismatch, d Difference) (v Verdict) {
	switch m.Kind {
	case index.Together:
	case index.NewDisk: // a file may have been copied before its last change, if the daemon ran meanwhile
		v = choose(false, d.older() || m.Partial && d.Have == nil)
	case index.OldState:
		v = judgeOldState(m, d)
	default:
		v = judgeOldFolder(m, d)
	}
	if v == Edit && d.alike() {
		return judgeMetadata(m, d)
	}
	return v
}

func judgeOldState(m index.Mismatch, d Difference) Verdict {
	if d.MayLack {
		return Evicted
	}
	changed := d.Disk.CTime
	if m.Restored > 0 { // a copy has new ctimes
		changed = d.Disk.MTime
	}
	if d.Have != nil && (d.alike() || d.Have.Kind == merkle.Dir || changed >= m.AsOf) {
		return Edit
	}
	return Forgotten
}

func judgeOldFolder(m index.Mismatch, d Difference) Verdict {
	synced, have, alike := d.Synced, d.Have, d.alike()
	fromCopy := have != nil && (m.Restored == index.Undated || d.Disk.MTime < m.Restored)
	switch {
	case !synced.Live() && d.Withdrawn && !d.Obsolete:
		return Edit
	case !synced.Live():
		return choose(fromCopy && d.Obsolete, fromCopy || have != nil && d.InUnclear)
	case have == nil:
		return choose(d.Newer, true)
	case alike && d.Newer:
		return RepairMetadata
	case alike:
		return Edit
	case have.Kind == merkle.Dir || m.Restored == index.Undated:
		return Unclear
	}
	return choose(d.Newer && fromCopy, d.Newer || fromCopy)
}

func choose(outdated, unclear bool) Verdict {
	switch {
	case outdated:
		return Outdated
	case unclear:
		return Unclear
	}
	return Edit
}
