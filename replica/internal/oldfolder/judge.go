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
}

// Postdates reports whether a synced version, with its record, came after the copy was made.
func Postdates(m index.Mismatch, e *merkle.Entry, recorded index.Disk) bool {
	if m.Kind == index.OldFiles { // only the dates of the copy's files tell its age
		return e.Kind != merkle.Dir && e.MTime > m.AsOf
	}
	return recorded.CTime > m.AsOf && e.Kind != merkle.Dir || time.UnixMicro(int64(e.Version.Stamp)).After(time.Unix(0, m.AsOf))
}

// Judge decides what a difference means. It restores only what is surely newer than the copy, and publishes only what
// surely replaces nothing newer.
func Judge(m index.Mismatch, d Difference) Verdict {
	synced, have := d.Synced, d.Have
	alike := have != nil && synced.Live() && merkle.SameContent(synced, &merkle.Entry{Attributes: *have})
	if m.Kind == index.Together {
		return Edit
	}
	if m.Kind == index.NewDisk { // a file may have been copied before its last change, if the daemon ran meanwhile
		return choose(false, have != nil && have.Kind == merkle.File && synced.Live() && !alike && have.MTime < synced.MTime)
	}
	if m.Kind == index.OldState {
		changed := d.Disk.CTime
		if m.Restored > 0 { // a copy has new ctimes
			changed = d.Disk.MTime
		}
		if have == nil || alike || have.Kind == merkle.Dir || changed >= m.AsOf {
			return Edit
		}
		return Forgotten
	}
	// Without a generation, the replaced files may also be this user's own work, such as an unpacked archive.
	guess := m.Kind == index.OldFiles
	sure := !guess || !d.Own && m.Restored != index.Undated
	fromCopy := have != nil && (m.Restored == index.Undated || d.Disk.MTime < m.Restored)
	switch {
	case !synced.Live():
		return choose(false, fromCopy || have != nil && d.InUnclear)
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
		return choose(older && sure, older || d.Newer)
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
