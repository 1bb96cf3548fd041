package replica

import (
	"cmp"
	"fmt"
	"time"

	"resonate/merkle"
	"resonate/pkg/fs/diskspace"
)

// This file reports the incoming versions that do not fit on the disk as one problem.

const roomRemedy = "free some space, or keep fewer directories with resonate select; syncing then continues"

// fullAgain is after how long without a refusal a full disk is logged again. Versions are retried more often.
const fullAgain = 5 * time.Minute

// reportNoRoom notes that the version of a path does not fit, and asks the history for room.
func (bl *backlog) reportNoRoom(path string, full *diskspace.FullError, now time.Time) {
	bl.pruner.Failed(full.Wanted, full)
	cause := "the peer's version cannot be applied: " + full.Error()
	if now.Sub(bl.lastFull) > fullAgain {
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

// missingRoom counts the files and directories that wait for room, and what has to be freed for them.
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

// needOf returns the room for an entry, of whose content some bytes have to be written.
func needOf(e *merkle.Entry, bytes int64) diskspace.Need {
	switch e.Kind {
	case merkle.Dir:
		return diskspace.Dir
	case merkle.Symlink: // most fit in their inodes
		return diskspace.Need{}
	}
	return diskspace.Need{Bytes: bytes}
}

// diskFull describes all files that do not fit, by the first of them.
func (bl *backlog) diskFull(first string) error {
	files, lack := bl.missingRoom()
	if files > 1 {
		first += fmt.Sprintf(" and %d more", files-1)
	}
	return fmt.Errorf("the disk is full: %s: %s", lack.For(first), roomRemedy)
}
