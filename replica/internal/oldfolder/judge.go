package oldfolder

import (
	"time"

	"resonate/index"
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
	Own    bool               // this node made the synced version
	// Newer is true if the synced version is newer than the copy: see Postdates. For a directory it is also true if
	// something below it is.
	Newer     bool
	InUnclear bool // the directory that it is in is Unclear, and is not synced
	Hides     bool // Have is a loose git ref, which hides its name in a packed-refs that is newer than the copy
	Created   bool // Have was created since the records were saved
	Earlier   bool // Have was synced once: its content, or for other kinds than files its path. Only set for a guess
	MayLack   bool // the node is lazy, and a file is missing from a directory that is still there
	Obsolete  bool // Have is the journal of a database that has been updated on this disk since
	Logged    bool // Have is a database whose synced journal is newer than the copy
	Database  bool // Have is an SQLite database, to which a mere reader gives a new date and content. Only set for a guess
	ByGit     bool // it replaces data of a repository, and git may have derived it from old refs. Only set for a guess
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

// IsGuess reports whether a mismatch may as well come from ordinary work, such as a chmod -R that changes nothing.
func IsGuess(m index.Mismatch) bool { return m.Kind == index.Overwritten || m.Kind == index.Recreated }

// Postdates reports whether a synced version, with its record, came after the copy was made.
func Postdates(m index.Mismatch, e *merkle.Entry, recorded index.Disk) bool {
	if m.Kind == index.OldFiles { // only the dates of the copy's files tell its age
		return e.Kind != merkle.Dir && e.MTime > m.AsOf
	}
	return recorded.CTime > m.AsOf && e.Kind != merkle.Dir || time.UnixMicro(int64(e.Version.Stamp)).After(time.Unix(0, m.AsOf))
}

// Judge decides what a difference means. It restores only what is surely newer than the copy, and publishes only what
// surely replaces nothing newer.
func Judge(m index.Mismatch, d Difference) (v Verdict) {
	switch m.Kind {
	case index.Together:
	case index.NewDisk: // a file may have been copied before its last change, if the daemon ran meanwhile
		v = choose(false, d.older())
	case index.OldState:
		v = judgeOldState(m, d)
	case index.Overwritten, index.Recreated:
		v = judgeGuess(m, d)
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

// judgeGuess holds what would take the peers back to an earlier version. It undoes nothing by itself.
func judgeGuess(m index.Mismatch, d Difference) Verdict {
	undated := m.Restored == index.Undated
	switch {
	case d.alike():
		return Edit
	case d.ByGit:
		return Unclear
	case d.Have == nil:
		return choose(false, m.Kind == index.Recreated)
	case d.Synced.Live():
		return choose(false, d.older() || undated && d.Earlier || d.Database)
	}
	cameBack := d.Earlier && d.Created && (undated || d.Disk.MTime < m.AsOf)
	return choose(false, cameBack || d.InUnclear)
}

func judgeOldFolder(m index.Mismatch, d Difference) Verdict {
	synced, have, alike := d.Synced, d.Have, d.alike()
	// Without a generation, the replaced files may also be this user's own work, such as an unpacked archive.
	guess := m.Kind == index.OldFiles
	sure := !guess || !d.Own && m.Restored != index.Undated
	fromCopy := have != nil && (m.Restored == index.Undated || d.Disk.MTime < m.Restored)
	switch {
	case !synced.Live():
		return choose(fromCopy && d.Obsolete, fromCopy || d.Hides || have != nil && d.InUnclear)
	case have == nil:
		return choose(d.Newer && sure, true)
	case alike && (d.Newer || guess) && sure:
		return RepairMetadata
	case alike:
		return Edit
	case have.Kind == merkle.Dir || m.Restored == index.Undated:
		return Unclear
	case guess:
		older := fromCopy && have.MTime < synced.MTime
		return choose(older && sure, older || d.Newer || d.Logged)
	}
	return choose(d.Newer && fromCopy, d.Newer || fromCopy || d.Logged)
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
