package lostversions

import (
	"slices"
	"time"

	"resonate/internal/control"
)

// A Notice is something that happened to a file after a crash or a disk failure, and that its user should know.
type Notice struct{ cause, remedy string }

// The notices.
var (
	CrashRemnant = Notice{
		"the crash left this file empty or all zeros; it was replaced by the peers' version",
		"no action is needed; the file that was found is in the history",
	}
	LostSave = Notice{
		"the disk lost a save of this file in the crash; the saved version is kept as a conflict copy",
		"compare the two with resonate conflicts",
	}
	NoSource = Notice{
		"a machine with -lazy listed a version of this file whose content no machine has any more; that version was dropped",
		"no action is needed if the file was renamed there, and edited or deleted elsewhere at the same time",
	}
	NotKept = Notice{
		"the change of this file was sent before the hold, and cannot be reverted, because no history has the version before it",
		"resonate history lists other versions",
	}
	LostContent = Notice{
		"the synced version of this file is lost, because no machine has its content; the file on disk is used instead",
		"check the file; resonate history lists earlier versions",
	}
)

// maxNotices is how many notices the status lists. The log has all.
const maxNotices = 1000

// Report logs a notice, and keeps it for the status until the daemon exits.
func (l *Tracker) Report(path string, n Notice) {
	l.log.Warn(n.cause, "path", path, "remedy", n.remedy)
	if len(l.notices) < maxNotices {
		l.notices = append(l.notices, control.Problem{Path: path, Cause: n.cause, Remedy: n.remedy, Since: time.Now()})
	}
}

// Notices returns what was reported, the oldest first.
func (l *Tracker) Notices() []control.Problem { return slices.Clone(l.notices) }
