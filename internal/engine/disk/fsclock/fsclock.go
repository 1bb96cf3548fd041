// Package fsclock knows how precise the timestamps of a file system are.
//
// A program may write a file again within the same tick of the file system's clock, just after the node has read it.
// The file's times then do not show the second write. On most disks a tick lasts a few milliseconds at most, and an
// event reports the write. Old ext4, ext3, HFS+ and others know only whole seconds. There the node reads a file once
// more if it has read it in the second in which it was written.
package fsclock

import (
	"time"

	"resonate/internal/folder/index"
	"resonate/merkle"
)

// A Tick is the precision of a file system's timestamps.
type Tick time.Duration

// IsCoarse reports whether a tick is so long that events alone are not trusted.
func (t Tick) IsCoarse() bool { return t >= Tick(Coarse) }

const (
	Coarse  = 500 * time.Millisecond // see IsCoarse
	Longest = 2 * time.Second        // that of FAT
	Fine    = 40 * time.Millisecond  // ample for the clock of a kernel, whose ticks last 10 ms at most
)

// The precisions of file systems that keep fractions of a second, but not all nanoseconds.
const (
	ntfsStep  = 100 * time.Nanosecond
	encfsStep = time.Microsecond
)

// Guess estimates a tick for a caller that must not write. It judges by the ctime of any file on the disk.
func Guess(ctime int64) Tick {
	if ctime%int64(time.Second) == 0 {
		return Tick(Longest)
	}
	return Tick(Fine)
}

// ReadInTick reports whether a file may have been written again in the tick in which it was read.
func (t Tick) ReadInTick(d index.Disk) bool { return d.Checked-d.CTime < int64(t) }

// Racy reports whether a file was read in the tick of its mtime. Then it may have been written again, or replaced by
// one with its inode, and have the same times.
func (t Tick) Racy(d index.Disk) bool {
	return d.Kind == merkle.File && t.ReadInTick(d) && t.Within(d.Checked, d.MTime)
}

// MayHideWrite reports whether a coarse clock may hide a write that followed the last read of a file.
func (t Tick) MayHideWrite(d index.Disk) bool {
	read := d.Kind == merkle.File && d.Checked >= d.CTime // and not only put in place
	return t.IsCoarse() && (read && t.ReadInTick(d) || t.Racy(d))
}

// KeepsMTime reports whether a record has the mtime of an entry. A disk with a coarse clock rounds it, and NTFS and
// EncFS cut it.
func (t Tick) KeepsMTime(d index.Disk, e *merkle.Entry) bool {
	cutTo := func(step time.Duration) bool { return d.MTime%int64(step) == 0 && Tick(step).Within(d.MTime, e.MTime) }
	return d.MTime == e.MTime || cutTo(ntfsStep) || cutTo(encfsStep) || t.IsCoarse() && t.Within(d.MTime, e.MTime)
}

// Within reports whether two times are less than a tick apart.
func (t Tick) Within(a, b int64) bool { return max(a-b, b-a) < int64(t) }
