package replica

import (
	"cmp"
	"fmt"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
)

// This file handles incoming versions that do not fit on the disk. They stay queued and are retried. The user sees them
// as one problem, with the total space that has to be freed.

const roomRemedy = "free some space, or keep fewer directories with resonate select; syncing then continues"

// fullDiskLogPause is how long no version must have failed for lack of space before a full disk is logged again.
// Retries are more frequent than this, so a disk that stays full is logged once.
const fullDiskLogPause = 5 * time.Minute

// reportNoRoom records that the incoming version of path does not fit, and asks the history to free space.
func (bl *backlog) reportNoRoom(path string, full *diskspace.FullError, now time.Time) {
	bl.pruner.Failed(full.Wanted, full)
	cause := "the peer's version cannot be applied: " + full.Error()
	if now.Sub(bl.lastFull) > fullDiskLogPause {
		bl.log.Warn("the disk is full: files that do not fit are not downloaded", "path", path, "remedy", roomRemedy)
	}
	bl.lastFull = now
	bl.problems.Set(roomOwner, path, cause, roomRemedy)
	bl.clearOtherAttempts(roomOwner, path)
}

// lacksRoom reports whether the incoming version of a path does not fit.
func (bl *backlog) lacksRoom(path string) bool { return bl.problems.Of(roomOwner, path) != nil }

// waitsForRoom reports whether the version of a path does not fit, or that of a directory above it.
func (bl *backlog) waitsForRoom(path string) bool {
	for ; path != ""; path = dirOf(path) {
		if bl.lacksRoom(path) {
			return true
		}
	}
	return false
}

// missingRoom returns the number of incoming entries that wait for disk space, and how much must be freed for them. It
// includes the entries below a directory that could not be created.
func (bl *backlog) missingRoom() (files int, lack diskspace.Shortage) {
	var needs []diskspace.Need
	add := func(in *incoming) {
		needs = append(needs, needOf(in.theirs, cmp.Or(in.want.Refused(), in.theirs.Size)))
		if in.bundle != nil {
			for i := range in.bundle.files {
				needs = append(needs, diskspace.Need{Bytes: in.bundle.files[i].Entry().Size})
			}
		}
	}
	dirs := false
	for path, p := range bl.paths.with(troubled) {
		if in := p.first(); in != nil && bl.lacksRoom(path) {
			add(in)
			dirs = dirs || in.theirs.IsDir()
		}
	}
	if len(needs) == 0 {
		return 0, lack
	}
	if dirs {
		for path, p := range bl.paths.with(inbound) {
			in := p.first()
			if in != nil && in.theirs.Live() && !in.content.Ready() && !bl.lacksRoom(path) && bl.waitsForRoom(dirOf(path)) {
				add(in)
			}
		}
	}
	return len(needs), bl.reservations.Missing(needs)
}

// needOf returns the disk space that e needs. For a file, bytes is how much of its content must still be written.
func needOf(e *merkle.Entry, bytes int64) diskspace.Need {
	switch e.Kind {
	case merkle.Dir:
		return diskspace.Dir
	case merkle.Symlink: // most fit in their inodes
		return diskspace.Need{}
	}
	return diskspace.Need{Bytes: bytes}
}

// diskFull returns one error for all versions that do not fit. It names the path first, and counts the others.
func (bl *backlog) diskFull(first string) error {
	files, lack := bl.missingRoom()
	if files > 1 {
		first += fmt.Sprintf(" and %d more", files-1)
	}
	return fmt.Errorf("the disk is full: %s: %s", lack.For(first), roomRemedy)
}
