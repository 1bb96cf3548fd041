package changecheck

import (
	"time"

	"resonate/internal/engine/disk/fsclock"
	"resonate/internal/folder"
	"resonate/internal/folder/index"
	"resonate/merkle"
	"resonate/pkg/fs/safefs"
)

// A Verdict says how a file compares with its record, as far as that is known without reading it.
type Verdict uint8

// The verdicts of Compare. Each says nothing of what the ones before it are about.
const (
	Same       Verdict = iota
	Attributes         // the owner and the extended attributes must be read
	OtherMode          // the mode differs
	MustRead           // the stat is as recorded, but the content must be read
	Differs            // the kind, ID, size or mtime differs
)

// SameContent reports whether the content need not be read.
func (v Verdict) SameContent() bool { return v <= OtherMode }

// SameContentAndMode reports whether the mode is as recorded, too.
func (v Verdict) SameContentAndMode() bool { return v <= Attributes }

// Writes says what is known of writes to a file since it was recorded, apart from its stat.
type Writes uint8

// The values of Writes.
const (
	Unknown   Writes = iota // the ctime decides
	Excluded                // there was none, or the caller finds it in another way: the ctime does not count
	Replaced                // an event says that the name may have gone to another file, which may have the same ID
	Suspected               // there may have been one, even in the tick in which the file was read
)

// SuspectedIf returns Suspected or Unknown.
func SuspectedIf(suspected bool) Writes {
	if suspected {
		return Suspected
	}
	return Unknown
}

// Evidence is what is known besides the record and the stat.
type Evidence struct {
	Writes    Writes
	Event     bool // the attributes may have changed, even in the tick in which they were read
	Unwatched bool // no daemon has watched the file for some time since it was recorded

	Tick        fsclock.Tick
	Now         int64 // nanoseconds since 1970
	KeepOwner   bool  // owners are synced
	XattrsSince int64 // earlier records were made without reading extended attributes
}

// Compare tells a scan whether a file has changed. rec is a record, or what was found for a change that is not
// recorded yet. The size and mtime of a directory do not count.
func Compare(rec index.Disk, now safefs.Info, e Evidence) Verdict {
	otherMode := rec.Mode != now.Mode && rec.Kind != merkle.Symlink
	rec.Mode = now.Mode
	if rec.CTime == 0 && leftBefore(rec, now) {
		rec.CTime = now.CTime
	}
	switch {
	case !folder.SameDisk(rec, now):
		return Differs
	case rec.Kind != merkle.Dir && e.Writes != Excluded && (rec.CTime != now.CTime || e.hidesWrite(rec)):
		return MustRead
	case otherMode:
		return OtherMode
	case e.AttributesStale(rec, now):
		return Attributes
	}
	return Same
}

// hidesWrite is the part of Compare that needs no stat. It reports whether a file must be read even if all its times
// are as recorded: see package fsclock.
func (e Evidence) hidesWrite(rec index.Disk) bool {
	return e.Unwatched && e.Tick.MayHideWrite(rec) ||
		e.Writes == Suspected && e.Tick.ReadInTick(rec) ||
		e.Writes == Replaced && e.Tick.Racy(rec)
}

// AttributesStale is the part of Compare that reports whether the owner or the extended attributes must be read.
func (e Evidence) AttributesStale(rec index.Disk, now safefs.Info) bool {
	knownUpTo := rec.ReadAt
	if e.Event || e.Tick.IsCoarse() {
		knownUpTo -= int64(max(Racy, time.Duration(e.Tick)))
	}
	setBack := rec.ReadAt > e.Now // if the clock was set back, times do not show the order
	neverRead := rec.ReadAt < e.XattrsSince || e.KeepOwner && rec.Owner == ""
	return now.CTime > knownUpTo || setBack || neverRead
}

// leftBefore reports whether a record without a ctime, from an earlier release, is younger than the inode's last
// change. The record dates from when the file was read or put in place. A put renames the file, and the record has the
// time of that rename.
func leftBefore(d index.Disk, info safefs.Info) bool {
	after := d.ReadAt - info.CTime
	return info.CTime <= d.Checked && d.Checked != d.MTime || after >= 0 && after <= int64(Racy/2)
}

// Racy is how soon after a file's mtime a write may leave that mtime unchanged: kernels before 6.13 count time in ticks
// of up to 10 ms.
const Racy = 20 * time.Millisecond
