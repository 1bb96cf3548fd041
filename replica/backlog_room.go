package replica

import (
	"cmp"
	"fmt"
	"time"

	"resonate/internal/leaf/amount"
	"resonate/internal/sys/room"
)

// This file reports the incoming versions that do not fit on the disk as one problem.

const roomRemedy = "free some space, or keep fewer directories with resonate select; syncing then continues"

// fullAgain is after how long without a refusal a full disk is logged again. Versions are retried more often.
const fullAgain = 5 * time.Minute

// reportNoRoom notes that the version of a path does not fit, and asks the history for room.
func (bl *backlog) reportNoRoom(path string, full *room.FullError, now time.Time) {
	bl.keeper.Failed(full.Wanted, full)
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

// missingRoom counts the files that do not fit, and the bytes that have to be freed for them.
func (bl *backlog) missingRoom() (files int, bytes int64) {
	for path, p := range bl.paths.with(troubled) {
		if in := p.first(); in != nil && bl.lacksRoom(path) {
			files, bytes = files+1, bytes+cmp.Or(in.want.Refused(), in.theirs.Size)
		}
	}
	if files == 0 {
		return 0, 0
	}
	return files, bl.room.Missing(bytes)
}

// diskFull describes all files that do not fit, by the first of them.
func (bl *backlog) diskFull(first string) error {
	files, bytes := bl.missingRoom()
	if files > 1 {
		first += fmt.Sprintf(" and %d more", files-1)
	}
	return fmt.Errorf("the disk is full: %s are missing for %s (%s)", amount.Bytes(bytes), first, roomRemedy)
}
