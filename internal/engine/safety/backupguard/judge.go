package backupguard

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

// This file classifies the differences between a restored folder and its index, without I/O. "The copy" is the backup.
// generation.go describes the whole.

// A Verdict says what a difference between the folder and the index means.
type Verdict uint8

// The verdicts.
const (
	Edit           Verdict = iota // a user has made the change, so it is published
	Outdated                      // the backup predates the synced version, which is restored
	RepairMetadata                // only the backup's metadata differ, and the synced ones are restored
	Unclear                       // the user decides
	Forgotten                     // the old state has forgotten a synced change, so a peer's version wins
	Evicted                       // the state has forgotten that the file is not downloaded
)

// A Difference is what the first scan has found at a path.
type Difference struct {
	Synced *merkle.Entry
	Have   *merkle.Attributes // nil: nothing is there
	Disk   index.Disk         // the stat of Have
	// Newer is true if the synced version was made, or was written to this disk, after the backup. For a directory it
	// is also true if that holds for something below it.
	Newer     bool
	InUnclear bool // the parent directory is not synced, and its verdict is Unclear
	Created   bool // Have was created since the records were saved
	MayLack   bool // files are downloaded on demand, and one is missing from a directory that is still there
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

// postdates reports whether the synced version e was made, or was written to this disk, after the backup was made.
func postdates(m index.Mismatch, e *merkle.Entry, recorded index.Disk) bool {
	return recorded.CTime > m.AsOf && e.Kind != merkle.Dir || time.UnixMicro(int64(e.Version.Stamp)).After(time.Unix(0, m.AsOf))
}

// Judge decides what a difference between the folder and the index means after a backup was restored. It restores a
// synced version only if that is certainly newer than the backup, and publishes a change only if it certainly replaces
// nothing newer. The user decides the rest.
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

// judgeOldState decides what a difference means when the index is older than the folder.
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

// judgeOldFolder decides what a difference means when the folder is older than the index.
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

// choose returns the first verdict whose condition is true, and otherwise Edit.
func choose(outdated, unclear bool) Verdict {
	switch {
	case outdated:
		return Outdated
	case unclear:
		return Unclear
	}
	return Edit
}
