// Package samefile decides whether a file is the one that was seen earlier, perhaps under another name.
//
// A file's ID, its inode number, proves less than it seems to. A new file may get the ID of a deleted one, and on some
// disks a file gets another ID. Equal sizes, times and contents prove nothing: a copy has them too. So there are three
// answers, and each caller chooses what Maybe means, by what a mistake would cost there.
package samefile

import (
	"time"

	"resonate/internal/folder/index"
)

// A Match says whether two sightings are of one file. No is certain, and so is Yes, with the one assumption that
// bornAsCopy states.
type Match uint8

// The answers of Volume.Same.
const (
	No Match = iota
	Maybe
	Yes
)

// Or reports whether m is Yes. For Maybe it returns the caller's choice.
func (m Match) Or(maybe bool) bool { return m == Yes || m == Maybe && maybe }

// A Volume describes the IDs and the clock of a file system. The zero Volume is an ordinary one.
type Volume struct {
	// Renumbers means that the disk stores no IDs, and the system makes them up. A file may get another at any time, as
	// on FAT and exFAT under Linux.
	Renumbers bool
	// Positional means that an ID is a place in a directory, as on FAT and exFAT under Windows. A file that moves gets
	// another, and leaves its own to the next file.
	Positional bool
	// Tick is how far the disk's timestamps may be behind the clock.
	Tick time.Duration
}

// StableIDs reports whether a file keeps its ID for as long as it exists.
func (v Volume) StableIDs() bool { return !v.Renumbers && !v.Positional }

// A Observation is what was seen of a file, directory or symbolic link at one time.
type Observation struct {
	Disk index.Disk
	// Born is the time of its creation in nanoseconds since 1970, or 0 if unknown. Only the later sighting needs it.
	Born int64
	// Exists says of the earlier sighting that its file was not deleted since, as when the caller has only moved it.
	Exists bool
}

// Same reports whether now is the file that was seen as was. Its content may have changed.
func (v Volume) Same(was, now Observation) Match {
	sameID := was.Disk.Inode == now.Disk.Inode
	earliest, latest := v.seenBetween(was.Disk)
	switch {
	case was.Disk.Kind != now.Disk.Kind, !sameID && v.StableIDs():
		return No
	case latest > 0 && now.Born > latest:
		return No
	case !sameID || v.Positional:
		return Maybe
	case was.Exists:
		return Yes
	case v.StableIDs() && now.Born > 0 && now.Born < earliest: // two files cannot have had one ID at the same time
		return Yes
	case v.StableIDs() && v.Tick < coarseTick && bornAsCopy(was.Disk, now):
		return Yes
	}
	return Maybe
}

// bornAsCopy reports whether was is the record of a copy that was made in the tick in which now was born. A node
// creates, dates and records a received file within one tick, so no time in its record is later than its birth.
//
// Another file could have that ID and time of birth only if a program had deleted the recorded one within the same few
// milliseconds. Programs do that to files that they have just written, which are dated in that tick. They are assumed
// not to do it to a file with another date. If one does, the answer is still Maybe until the new file changes again.
func bornAsCopy(was index.Disk, now Observation) bool {
	recorded := was.Checked + 1 // the record of a file that was put in place is dated just before its ctime
	complete := was.ReadAt > 0  // the node has written or read the file, and not just listed it
	otherDate := was.MTime < now.Born || was.MTime > recorded
	return complete && otherDate && now.Born > 0 && now.Born <= recorded && now.Born < now.Disk.CTime
}

// coarseTick is the tick from which on a user has the time to delete a file in the tick in which it has arrived.
const coarseTick = 500 * time.Millisecond

// minTick is more than the tick of any kernel's clock.
const minTick = 20 * time.Millisecond

// seenBetween returns the bounds of a time, by the disk's clock, at which the file of a record existed.
func (v Volume) seenBetween(d index.Disk) (earliest, latest int64) {
	tick := int64(max(v.Tick, minTick))
	switch {
	case d.CTime > 0 && v.StableIDs() && d.ReadAt > d.CTime+tick: // it has outlasted the tick of its last change
		return d.CTime + 1, d.CTime + 1
	case d.CTime > 0 && v.StableIDs(): // FAT has no ctime, and shows the mtime instead
		return d.CTime, d.CTime
	case d.Checked > 0:
		return d.Checked - tick, max(d.Checked+tick, d.CTime)
	}
	return 0, 0
}

// A Fingerprint is what a move keeps of a file on every disk. So does a copy with its times.
type Fingerprint struct{ Size, MTime int64 }

// FingerprintOf returns the Fingerprint of a record.
func FingerprintOf(d index.Disk) Fingerprint { return Fingerprint{d.Size, d.MTime} }

// Alike reports whether two records have one Fingerprint. That is the usual choice for Maybe.
func Alike(a, b index.Disk) bool { return FingerprintOf(a) == FingerprintOf(b) }

// A Key finds a file among many, for a caller that takes Maybe for Yes if two are alike and have one ID.
type Key struct {
	id          uint64
	fingerprint Fingerprint
}

// KeyOf returns the Key of a record.
func KeyOf(d index.Disk) Key { return Key{d.Inode, FingerprintOf(d)} }

// A Directory tells one directory of a folder from every later one of its name. The zero Directory is the folder.
type Directory struct {
	Path    string `json:"path"`
	Inode   uint64 `json:"inode"`   // 0 on a disk without stable IDs
	Born    int64  `json:"born"`    // as in Observation
	Created uint64 `json:"created"` // the stamp of its version's Creation, which shows what peers have done
}
